//! The parameters and results of the JSON-RPC methods, shared by the server and its clients.
//!
//! Amounts are decimal strings in wei. Hashes are `0x`-prefixed hex, and block hashes are byte-reversed as in
//! Bitcoin. Addresses carry their EIP-55 checksum, heights are numbers, and times are milliseconds since the
//! Unix epoch. Clients ignore unknown fields, so later releases can add fields.
//!
//! Every response that depends on the chain includes the height at which it was read (RPC-5). Under a
//! committee, *settled* blocks are certified and final. Under proof of work no block is final, and `settled`
//! only reports that a block has reached a configured depth (POW-12, POW-14).

mod account;
mod authorization;
mod block;
mod cause;
mod committee;
mod console;
mod contract;
mod effects;
mod error;
mod event;
mod failed_call;
mod inclusion;
mod mining;
mod no_vote;
mod node;
mod nonce_use;
mod peer;
mod pool;
mod precompile;
mod recent;
mod reorganisation;
mod rules;
mod steps;
pub mod text;
mod transaction;

pub use account::{AccountView, HistoryItem, HistoryKind, HistoryKinds, HistoryPage, ProofView};
pub use authorization::AuthorizationView;
pub use block::{
    ActiveBlocks, BlockReference, BlockSummary, BlockTransactions, BlockView, CommitmentView, HeaderView,
};
pub use committee::{
    CandidateView, CaughtView, CertificateView, CommitteeView, ContradictionView, DivergenceView,
    EvidenceView, FollowerView, MemberAnswer, MemberView, ReadIndexView, ReadinessView, ReadyMemberView,
    WeakestView,
};
pub use console::CONSOLE_ADDRESS;
pub use contract::{
    CallRequest, CallView, CodeView, EstimateView, HaltKind, LogItem, LogsFilter, LogsPage, LogsRequest,
    StorageView, TraceView, TracedCall, describe_panic, revert_reason,
};
pub use effects::{ConsoleMessage, ConsoleOutput, InnerPayment, MAX_IMPLEMENTATIONS, TraceEffects};
pub use error::{ApiError, ErrorCode};
pub use event::{Cursor, Event, EventKind, SubscribeOptions, Topic, TransactionOutcome};
pub use failed_call::{FailedCallView, FailedCallsPage};
pub use inclusion::InclusionView;
pub use mining::{SolveOutcome, SolveView, TemplateView};
pub use no_vote::{NoVote, Remedy};
pub use node::{
    CacheView, Concern, FeesView, MempoolSummary, MiningView, StatusView, SyncView, TestTimeView,
};
pub use nonce_use::{NonceUse, NonceUsesPage};
pub use peer::{LinkView, NatView, PeerView, ReachView, ReachedFrom};
pub use pool::{PoolEntry, PoolView, SubmitOutcome, SubmitView};
pub use precompile::precompile_name;
pub use recent::{LeaderChange, LeaderReason, LostBlock, RecentView};
pub use reorganisation::{LostReward, ReorganisationView};
pub use rules::{ListedAccountView, ListedNodeView, RulesView};
pub use steps::TraceStep;
pub use transaction::{
    AccessView, LogView, ReceiptView, TransactionStatus, TransactionStatusView, TransactionView,
};

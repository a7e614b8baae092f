//! The parameters and results of the calls of a [`Client`](crate::Client). They serialise as in the JSON-RPC API.
//!
//! Under a committee, *settled* blocks are certified and final. Under proof of work no block is final, and `settled`
//! only reports that a block has reached a configured depth.

pub use synod_api::types::{
    AccessView, AccountView, BlockReference, BlockSummary, BlockTransactions, BlockView, CacheView,
    CommitmentView, Concern, ErrorCode, HeaderView, LinkView, LogView, LostReward, MempoolSummary,
    MiningView, NatView, ReachView, ReachedFrom, ReceiptView, ReorganisationView, StatusView, SubmitOutcome,
    SubmitView, SyncView, TestTimeView, TransactionStatus, TransactionStatusView, TransactionView,
    WeakestView,
};

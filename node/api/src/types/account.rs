//! Accounts, their history, and proofs about them.

use serde::{Deserialize, Serialize};
use synod_types::{Address, B256, BlockHash, Bytes, Height, TransactionId, U256, UnixMillis};

use super::text;

/// `synod_account`: an account at a block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountView {
    /// The account.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// The next nonce by the chain alone.
    #[serde(with = "text::exact")]
    pub nonce: u64,
    /// The spendable balance in wei.
    #[serde(with = "text")]
    pub balance: U256,
    /// Mining rewards that are not mature yet, in wei.
    #[serde(with = "text")]
    pub immature: U256,
    /// The next nonce after the account's pending transactions in this node's pool, up to the first gap.
    #[serde(with = "text::exact")]
    pub pending_nonce: u64,
    /// The most that pending transactions of the account may cost, in wei.
    #[serde(with = "text")]
    pub pending_out: U256,
    /// The amount that pending transactions of other accounts will pay to it, in wei.
    #[serde(with = "text")]
    pub pending_in: U256,
    /// The Keccak-256 of its code, when it is a contract.
    #[serde(default)]
    pub code_hash: Option<B256>,
    /// The height at which this was read.
    pub height: Height,
    /// The block at which this was read.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
}

/// Which items `synod_history` lists.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HistoryKinds {
    /// The transactions that the account sent, or that were sent to it.
    #[default]
    Transactions,
    /// These, and everything else that changed its balance. They sum to the balance, with the immature rewards.
    Balance,
    /// Only the ERC-20 and ERC-721 transfers from or to it.
    Tokens,
    /// Changes of the balance, and tokens.
    All,
}

/// The kind of an item in an account's history.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HistoryKind {
    /// A transaction that the account sent, or that was sent to it.
    #[default]
    Transaction,
    /// A payment inside a transaction: `sender` is the contract that paid. The first balance of a new contract is one, too.
    Contract,
    /// The reward for a mined block.
    Reward,
    /// The tips of a block.
    Tips,
    /// The balance in the genesis.
    Genesis,
    /// The balance at the node's first block, where it lacks the blocks before.
    Opening,
    /// An ERC-20 transfer: `value` is in the token's smallest unit.
    Token,
    /// An ERC-721 transfer: `value` is the token's number.
    Nft,
    /// Money that the committee made.
    Minted,
}

impl HistoryKind {
    fn is_transaction(&self) -> bool {
        *self == Self::Transaction
    }
}

/// One transaction that touched an account, or another change of its balance or its tokens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryItem {
    /// Its kind. Absent for a transaction.
    #[serde(default, skip_serializing_if = "HistoryKind::is_transaction")]
    pub kind: HistoryKind,
    /// The token's contract, for a transfer of tokens.
    #[serde(default, with = "text::checksummed::option", skip_serializing_if = "Option::is_none")]
    pub token: Option<Address>,
    /// The transaction; `null` for a change without one.
    #[serde(with = "text::option")]
    pub id: Option<TransactionId>,
    /// The height of its block.
    pub height: Height,
    /// The hash of its block.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
    /// The time of its block.
    pub time: UnixMillis,
    /// Its place in the block, from 0.
    pub index: u32,
    /// The sender, who paid; `null` without a transaction.
    #[serde(with = "text::checksummed::option")]
    pub sender: Option<Address>,
    /// The recipient; `null` if a contract was created.
    #[serde(with = "text::checksummed::option")]
    pub to: Option<Address>,
    /// The amount in wei.
    #[serde(with = "text")]
    pub value: U256,
    /// The fee that the sender paid, in wei.
    #[serde(with = "text")]
    pub fee: U256,
    /// Whether it succeeded.
    pub succeeded: bool,
    /// 1 in the tip.
    pub depth: u64,
}

impl HistoryItem {
    /// The wei that `account` gained by this item, and those that it lost, with the fee.
    pub fn gained_and_lost(&self, account: Address) -> (U256, U256) {
        let moves_wei = self.succeeded && !matches!(self.kind, HistoryKind::Token | HistoryKind::Nft);
        let moved = if moves_wei { self.value } else { U256::ZERO };
        let gained = if self.to == Some(account) { moved } else { U256::ZERO };
        let lost = if self.sender == Some(account) { moved.saturating_add(self.fee) } else { U256::ZERO };
        (gained, lost)
    }
}

/// `synod_history`: a page, newest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryPage {
    /// The items.
    pub items: Vec<HistoryItem>,
    /// Where the next page begins; `null` at the end.
    pub next_cursor: Option<String>,
    /// The height at which this was read.
    pub height: Height,
    /// Blocks up to this height are pruned, so the account's transactions in them are missing here. 0 if none are.
    #[serde(default)]
    pub base_height: Height,
}

/// `synod_proof`: an account with a proof that needs no trust in this node.
///
/// `synod chain verify` checks it offline: the header's work, the commitment under the header, the state
/// root in the commitment, and the account under the state root.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProofView {
    /// The account.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// The account's canonical bytes, or `null` when the proof shows that there is none.
    pub account: Option<Bytes>,
    /// The proof's canonical bytes.
    pub proof: Bytes,
    /// The root that the proof leads to.
    pub state_root: B256,
    /// The block whose state this is.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
    /// Its height.
    pub height: Height,
    /// Its 80-byte header.
    pub header: Bytes,
    /// Its commitment's canonical bytes, whose SHA-256 is in the header.
    pub commitment: Bytes,
    /// Under a committee, the certificate of the block: its canonical bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<Bytes>,
    /// Under a later committee, the proof that it follows from the first: the end of each earlier epoch, oldest first,
    /// in canonical bytes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub epochs: Vec<Bytes>,
}

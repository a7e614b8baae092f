//! RPC types for accounts, account histories and account proofs.

use serde::{Deserialize, Serialize};
use synod_types::{Address, B256, BlockHash, Bytes, Height, TransactionId, U256, UnixMillis};

use super::text;

/// The result of `synod_account`: the state of an account at a block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountView {
    /// The account's address.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// The account's next nonce on the chain, ignoring pending transactions.
    #[serde(with = "text::exact")]
    pub nonce: u64,
    /// The spendable balance in wei.
    #[serde(with = "text")]
    pub balance: U256,
    /// Mining rewards that are not mature yet, in wei.
    #[serde(with = "text")]
    pub immature: U256,
    /// The next nonce after the account's pending transactions in this node's mempool, up to the first nonce
    /// gap.
    #[serde(with = "text::exact")]
    pub pending_nonce: u64,
    /// The maximum total cost of the account's pending transactions, in wei.
    #[serde(with = "text")]
    pub pending_out: U256,
    /// The total amount that other accounts' pending transactions will pay to this account, in wei.
    #[serde(with = "text")]
    pub pending_in: U256,
    /// The Keccak-256 hash of the account's code, if the account is a contract.
    pub code_hash: Option<B256>,
    /// The height of the block at which the account was read.
    pub height: Height,
    /// The hash of the block at which the account was read.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
}

/// Selects the items that `synod_history` lists.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HistoryKinds {
    /// The transactions that the account sent, or that were sent to it.
    #[default]
    Transactions,
    /// The account's transactions and all other changes of its balance. The items add up to the balance,
    /// including immature rewards.
    Balance,
    /// Only the ERC-20 and ERC-721 transfers from or to the account.
    Tokens,
    /// All balance changes and all token transfers.
    All,
    /// Only the newest transfer of each ERC-20 token, among the account's next 20,000 token transfers. A token may
    /// appear again on a later page.
    DistinctTokens,
}

/// The kind of an item in an account's history.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HistoryKind {
    /// A transaction that the account sent, or that was sent to it.
    #[default]
    Transaction,
    /// An internal transfer within a transaction; `sender` is the contract that paid. The initial balance of
    /// a new contract also has this kind.
    Contract,
    /// The reward for a mined block.
    Reward,
    /// The priority fees (tips) that a block paid to its fee recipient.
    Tips,
    /// The account's balance in the genesis.
    Genesis,
    /// The account's balance at the oldest block that the node stores. It stands in for the earlier history
    /// if the node does not have the earlier blocks.
    Opening,
    /// An ERC-20 transfer: `value` is in the token's smallest unit.
    Token,
    /// An ERC-721 transfer: `value` is the token id.
    Nft,
    /// Coins that the committee minted.
    Minted,
}

impl HistoryKind {
    fn is_transaction(&self) -> bool {
        *self == Self::Transaction
    }
}

/// An item in an account's history: a transaction, another balance change, or a token transfer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryItem {
    /// The kind of the item. Omitted from JSON for a transaction.
    #[serde(default, skip_serializing_if = "HistoryKind::is_transaction")]
    pub kind: HistoryKind,
    /// The token's contract, for a transfer of tokens.
    #[serde(default, with = "text::checksummed::option", skip_serializing_if = "Option::is_none")]
    pub token: Option<Address>,
    /// The transaction's id, or `null` if no transaction caused the change.
    #[serde(with = "text::option")]
    pub id: Option<TransactionId>,
    /// The height of the item's block.
    pub height: Height,
    /// The hash of the item's block.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
    /// The timestamp of the item's block.
    pub time: UnixMillis,
    /// The item's zero-based position in the block.
    pub index: u32,
    /// The paying account, or `null` if no transaction caused the change.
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
    /// True if the transaction succeeded.
    pub succeeded: bool,
    /// The number of confirmations, which is 1 if the item's block is the chain tip.
    pub depth: u64,
}

impl HistoryItem {
    /// Returns the wei that `account` received and the wei that it spent in this item. The amount spent
    /// includes the fee.
    pub fn gained_and_lost(&self, account: Address) -> (U256, U256) {
        let moves_wei = self.succeeded && !matches!(self.kind, HistoryKind::Token | HistoryKind::Nft);
        let moved = if moves_wei { self.value } else { U256::ZERO };
        let gained = if self.to == Some(account) { moved } else { U256::ZERO };
        let lost = if self.sender == Some(account) { moved.saturating_add(self.fee) } else { U256::ZERO };
        (gained, lost)
    }
}

/// The result of `synod_history`: one page of an account's history, newest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryPage {
    /// The history items on this page.
    pub items: Vec<HistoryItem>,
    /// The cursor of the next page, or `null` on the last page.
    pub next_cursor: Option<String>,
    /// The chain height at which the page was read.
    pub height: Height,
    /// The height up to which the node has pruned blocks, or 0 if it has pruned none. The history omits
    /// transactions in pruned blocks.
    pub base_height: Height,
}

impl HistoryPage {
    /// Returns the cursor of the items before `part` of the transaction `index` in the block at `height`. `balance` is
    /// the account's balance at that point, including immature rewards. A pruned node derives its opening item from it.
    ///
    /// Wallets build cursors too, to start reading at a past block, so this format must not change.
    #[doc(hidden)]
    pub fn cursor_before(height: Height, index: u32, part: u32, balance: U256) -> String {
        format!("{height}.{index}.{part}.{balance}")
    }
}

/// The result of `synod_proof`: an account with a Merkle proof that can be verified without trusting the
/// node.
///
/// `synod chain verify` checks the proof offline. It checks the header's proof of work, then that the header
/// contains the hash of the block's commitment (the record that holds the state root), and then the account
/// against that state root.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProofView {
    /// The account's address.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// The account's canonical encoding, or `null` if the proof shows that the account does not exist.
    pub account: Option<Bytes>,
    /// The proof's canonical bytes.
    pub proof: Bytes,
    /// The state root against which the proof verifies.
    pub state_root: B256,
    /// The hash of the block whose state is proven.
    #[serde(with = "text")]
    pub block_hash: BlockHash,
    /// The block's height.
    pub height: Height,
    /// The block's 80-byte header.
    pub header: Bytes,
    /// The canonical encoding of the block's commitment: the record that holds the state root. The block
    /// header contains its SHA-256 hash.
    pub commitment: Bytes,
    /// The canonical encoding of the block's finality certificate. Absent under proof of work.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<Bytes>,
    /// The encoded proof of each earlier epoch change, oldest first. The committee can change between epochs,
    /// so a verifier follows these proofs from the genesis committee to the committee that certified this
    /// block.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub epochs: Vec<Bytes>,
}

//! RPC types for subscriptions and their events.
//!
//! A subscriber's view of the chain is a path of blocks that ends at its [`Cursor`]. Each event moves the
//! cursor by one block, either up (`block`) or down (`reverted`), and carries the new cursor.
//!
//! A subscription can resume from a cursor without a gap. It then receives the steps from the cursor's block
//! to the current tip: first down to the fork point, then up. A cursor is not tied to a node, so any node
//! that knows the block can resume from it, even after a restart.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use synod_types::{Address, BlockHash, Height, TransactionId, U256};

use super::block::BlockSummary;
use super::contract::{LogItem, LogsFilter};
use super::text;

/// The topic of a subscription.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Topic {
    /// Each block that joins or leaves the best chain.
    Blocks,
    /// Each block that joins or leaves the best chain, with the outcomes of its transactions.
    Transactions,
    /// Each block that joins or leaves the best chain, with its contract events. Blocks without matching
    /// events are skipped.
    Logs,
    /// Blocks that become settled (final or deeply confirmed), and settled blocks that are reverted.
    Settled,
}

/// The block up to which a subscriber has seen the chain: `HEIGHT:HASH`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cursor {
    /// The height of the last block that the subscriber has seen.
    pub height: Height,
    /// The hash of the last block that the subscriber has seen.
    pub hash: BlockHash,
}

impl fmt::Display for Cursor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.height, self.hash)
    }
}

/// The error for a string that is not a valid subscription cursor.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("a cursor is a height, a colon and a block hash, as events carry it")]
pub struct CursorError;

impl FromStr for Cursor {
    type Err = CursorError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (height, hash) = text.split_once(':').ok_or(CursorError)?;
        let height = height.parse().map_err(|_| CursorError)?;
        let hash = hash.parse().map_err(|_| CursorError)?;
        Ok(Self { height: Height(height), hash })
    }
}

/// The second parameter of `synod_subscribe`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SubscribeOptions {
    /// The block after which to resume. If absent, the subscription starts with the next block.
    #[serde(default, with = "text::option", skip_serializing_if = "Option::is_none")]
    pub cursor: Option<Cursor>,
    /// For the topic `transactions`, limits the events to transactions from or to these accounts. At most 64
    /// accounts are allowed.
    #[serde(default, with = "text::checksummed::list", skip_serializing_if = "Vec::is_empty")]
    pub accounts: Vec<Address>,
    /// For the topic `logs`: the filter for events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<LogsFilter>,
}

/// The change that an event reports about its block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    /// The block joined the best chain.
    Block,
    /// The block left the best chain. Its transactions are pending again, or were dropped.
    Reverted,
    /// The block became settled (final or deeply confirmed).
    Settled,
    /// The block left the best chain although it had been reported as settled.
    SettledReversed,
}

/// The outcome of a transaction in the event's block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactionOutcome {
    /// The transaction's id.
    #[serde(with = "text")]
    pub id: TransactionId,
    /// The transaction's zero-based index in its block.
    pub index: u32,
    /// The sender's address.
    #[serde(with = "text::checksummed")]
    pub sender: Address,
    /// The recipient's address, or `null` for a contract creation.
    #[serde(with = "text::checksummed::option")]
    pub to: Option<Address>,
    /// The amount in wei.
    #[serde(with = "text")]
    pub value: U256,
    /// True if the transaction succeeded.
    pub succeeded: bool,
}

/// A subscription event, which moves the subscriber's view of the chain by one block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Whether the block was added, reverted or settled.
    pub kind: EventKind,
    /// The subscriber's cursor after this event, from which it can resume.
    #[serde(with = "text")]
    pub cursor: Cursor,
    /// The block that joined or left the chain.
    pub block: BlockSummary,
    /// For the topic `transactions`, the block's transactions that match the subscription.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactions: Option<Vec<TransactionOutcome>>,
    /// For the topic `logs`, the block's contract events that match the subscription. If the block left the
    /// chain, the list is empty, and the events sent earlier for that block no longer apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub logs: Option<Vec<LogItem>>,
    /// True if the block has more matching contract events than `logs` lists. `synod_logs` returns all of
    /// them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub truncated: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_round_trips_through_its_text_form() {
        let cursor = Cursor { height: Height(9), hash: BlockHash::default() };
        assert_eq!(cursor.to_string().parse(), Ok(cursor));
        for text in ["", "9", ":", "9:", "x:0x00", "-1:0x00"] {
            assert_eq!(text.parse::<Cursor>(), Err(CursorError), "{text}");
        }
    }

    #[test]
    fn options_may_be_empty_and_unknown_ones_are_refused() {
        assert_eq!(serde_json::from_str::<SubscribeOptions>("{}").unwrap(), SubscribeOptions::default());
        assert!(serde_json::from_str::<SubscribeOptions>("{\"cursr\":\"\"}").is_err());
    }
}

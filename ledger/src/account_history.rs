//! Provides account histories. An entry (a *movement*) is a transaction, another change of the account's
//! balance, or a token transfer.
//!
//! A history includes the transfers inside a transaction, with their senders and recipients. Its incoming
//! amounts, minus the outgoing amounts and the fees, equal the account's balance.

use alloy_primitives::b256;
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::{Address, B256, Height, Log, U256};

use crate::recent::Executed;
use crate::state::{Record, RecordKey};

/// The first topic of `Transfer(address,address,uint256)`, in ERC-20 and ERC-721.
const TRANSFER: B256 = b256!("ddf252ad1be2c89b69c2b068fc378daa952ba7f163c4a11628f55a4df523b3ef");
/// The placeholder transaction index of the history entries for a block's tips and mining reward. It sorts
/// these entries after all of the block's transactions.
const END_OF_BLOCK: u32 = u32::MAX;
/// The sort key (`MovementPlace::part`) of the history entry for a transaction's first event. The high value
/// sorts token transfers after the transaction's internal coin transfers.
const FIRST_EVENT: u32 = 1 << 31;

/// The position of an account history entry in the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct MovementPlace {
    /// The block's height.
    pub height: Height,
    /// The transaction's index in the block, or `u32::MAX` for the block's tips and reward.
    pub index: u32,
    /// The order of the entry within its transaction: 0 for the transaction itself, and higher for internal
    /// payments and token transfers.
    pub part: u32,
}

impl MovementPlace {
    /// Returns a position that sorts after every account history entry of the block at `height`.
    pub fn end_of(height: Height) -> Self {
        Self { height, index: u32::MAX, part: u32::MAX }
    }

    /// Returns the position directly before this position, or `None` at the start of the chain.
    pub fn previous(self) -> Option<Self> {
        match (self.part.checked_sub(1), self.index.checked_sub(1)) {
            (Some(part), _) => Some(Self { part, ..self }),
            (None, Some(index)) => Some(Self { index, part: u32::MAX, ..self }),
            (None, None) => Some(Self::end_of(Height(self.height.0.checked_sub(1)?))),
        }
    }
}

/// The kind of an account history entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MovementKind {
    /// A transaction that the account sent or received, or that created the account. The history entry does
    /// not store the transaction's value or fee; read them from the block.
    Transaction,
    /// An internal transfer made by contract code.
    Contract,
    /// The transaction tips that a block's fee recipient earned.
    Tips,
    /// A mining reward. It is listed at the mined block, although it cannot be spent until it matures.
    Reward,
    /// The account's initial balance in the genesis.
    Genesis,
    /// An ERC-20 transfer.
    Token,
    /// An ERC-721 transfer. The entry's `value` is the token id.
    Nft,
    /// New coins that the committee minted.
    Minted,
}

/// One entry of an account's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Movement {
    /// The entry's position in the chain.
    pub place: MovementPlace,
    /// The kind of transfer that the entry records.
    pub kind: MovementKind,
    /// The payer, if any. For a transfer made by contract code, an index written by release 0.3.0 lacks the
    /// other party, so the recipient's entry has `None` here.
    pub from: Option<Address>,
    /// The recipient, or `None` if a contract destroyed the coins.
    pub to: Option<Address>,
    /// The address of the token contract, for token transfers.
    pub token: Option<Address>,
    /// The amount in wei or token units, or the token id of an NFT.
    pub value: U256,
}

impl Movement {
    pub(crate) fn transaction(height: Height, index: u32) -> Self {
        let place = MovementPlace { height, index, part: 0 };
        Self { place, kind: MovementKind::Transaction, from: None, to: None, token: None, value: U256::ZERO }
    }

    pub(crate) fn genesis(account: Address, value: U256) -> Self {
        Self { kind: MovementKind::Genesis, to: Some(account), value, ..Self::transaction(Height(0), 0) }
    }
}

/// Selects the kinds of account history entries to return.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Movements {
    /// True to include the transactions that the account sent or received.
    pub transactions: bool,
    /// True to include other balance changes, such as internal transfers, tips and rewards.
    pub money: bool,
    /// True to include ERC-20 and ERC-721 transfers.
    pub tokens: bool,
}

impl Movements {
    pub(crate) fn includes_kind(self, kind: MovementKind) -> bool {
        match kind {
            MovementKind::Transaction => self.transactions,
            MovementKind::Token | MovementKind::Nft => self.tokens,
            _ => self.money,
        }
    }
}

impl Executed {
    /// Calls `each` with every account history entry of the block, once for each account involved.
    pub(crate) fn for_each_movement(&self, each: &mut dyn FnMut(&Address, &Movement)) {
        let mut add_for_accounts = |accounts: [Option<Address>; 2], movement: Movement| {
            let second = if accounts[0] == accounts[1] { None } else { accounts[1] };
            [accounts[0], second].iter().flatten().for_each(|account| each(account, &movement));
        };
        let at = |index, part, kind| {
            let plain = Movement::transaction(self.height(), index);
            Movement { place: MovementPlace { part, ..plain.place }, kind, ..plain }
        };
        let mut tips = U256::ZERO;
        for (index, (transaction, receipt)) in (0..).zip(self.transactions.iter().zip(&self.receipts)) {
            add_for_accounts(
                [Some(transaction.sender), transaction.recipient],
                at(index, 0, MovementKind::Transaction),
            );
            tips +=
                U256::from(receipt.gas_used.0) * U256::from(receipt.effective_fee - self.commitment.base_fee);
            for (part, log) in (FIRST_EVENT..).zip(&receipt.logs) {
                let Some((kind, [from, to], value)) = token_transfer(log) else { continue };
                let from = Some(from);
                let to = Some(to);
                let token = Some(log.address);
                add_for_accounts([from, to], Movement { from, to, token, value, ..at(index, part, kind) });
            }
        }
        for (part, paid) in (1..).zip(&self.payments) {
            let (from, kind) = match paid.from {
                COMMITTEE_ADDRESS => (None, MovementKind::Minted),
                payer => (Some(payer), MovementKind::Contract),
            };
            let to = paid.to;
            let value = paid.value;
            // The creator's history already shows the new contract's initial balance as the transaction's
            // value.
            let payer = if paid.is_first_balance { None } else { from };
            add_for_accounts([payer, to], Movement { from, to, value, ..at(paid.index, part, kind) });
        }
        let issued =
            self.diff.as_ref().and_then(|diff| diff.record(&RecordKey::Reward(self.height()))?.after);
        let reward = if let Some(Record::Reward(reward)) = issued { reward.amount } else { U256::ZERO };
        let to = Some(self.commitment.fee_recipient);
        for (part, kind, value) in [(1, MovementKind::Tips, tips), (2, MovementKind::Reward, reward)] {
            if !value.is_zero() {
                add_for_accounts([to, None], Movement { to, value, ..at(END_OF_BLOCK, part, kind) });
            }
        }
    }
}

fn token_transfer(log: &Log) -> Option<(MovementKind, [Address; 2], U256)> {
    let (kind, from, to, value) = match (&log.topics[..], log.data.len()) {
        ([TRANSFER, from, to], 32) => (MovementKind::Token, from, to, U256::from_be_slice(&log.data)),
        ([TRANSFER, from, to, id], 0) => (MovementKind::Nft, from, to, U256::from_be_bytes(id.0)),
        _ => return None,
    };
    let address = |word: &B256| (word[..12] == [0; 12]).then(|| Address::from_word(*word));
    Some((kind, [address(from)?, address(to)?], value))
}

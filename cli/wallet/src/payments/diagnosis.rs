//! Determines why a payment is stuck, and what the user can do about it. Raising the fee fixes only some
//! causes.

use std::time::Duration;

use synod_api::codes;
use synod_api::types::{AccountView, PoolEntry, StatusView};
use synod_client::node::Node;
use synod_types::amount::{format_gwei, format_syn};
use synod_types::{TransactionId, U256};

use crate::payments::draft::Unsigned;
use crate::payments::error::Remedy;
use crate::session::has_committee;

/// The reason why a payment is stuck, with a suggested remedy.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct DelayDiagnosis {
    /// A stable, machine-readable code for the cause of the delay, such as `fee_too_low`.
    pub(super) code: String,
    /// A sentence that tells the user why the payment is stuck.
    pub(super) reason: String,
    /// The action that the user should take to unblock the payment.
    pub(super) remedy: Remedy,
}

/// A sender's account state and pending transactions, as reported by the node.
struct SenderQueue {
    account: AccountView,
    /// The sender's other transactions in the mempool, in nonce order.
    waiting: Vec<PoolEntry>,
    /// The next block's base fee, in wei.
    base_fee: u128,
}

impl DelayDiagnosis {
    /// Queries the node to find out why `transaction` is stuck.
    ///
    /// `ids` lists all transactions that the wallet has recorded for the same nonce. `has_grown` is true if
    /// new blocks arrived while the payment was waiting.
    pub(super) fn query_node(
        node: &Node,
        status_timeout: Duration,
        transaction: &Unsigned,
        ids: &[TransactionId],
        is_included: bool,
        has_grown: bool,
    ) -> Self {
        let status = match Self::connected_status(node, status_timeout) {
            Ok(status) => status,
            Err(diagnosis) => return *diagnosis,
        };
        let queue = || {
            let sender = transaction.sender;
            let account = node.account(sender).ok()?;
            let mut waiting = node.pool(Some(sender)).ok()?.entries;
            // A Byzantine node could list the payment as an earlier payment. Bumping that one and sending this one again would pay twice.
            waiting.retain(|entry| !ids.contains(&entry.id));
            Some(SenderQueue { account, waiting, base_fee: node.fees().ok()?.next_base_fee })
        };
        // The nonces and balances of a node that lags are out of date.
        let asks_queue = !is_included && status.syncing.is_none();
        let own = asks_queue.then(queue).flatten().and_then(|queue| queue.diagnose(transaction));
        match (own, Self::find_network_problem(&status)) {
            (Some(own), Some(stop)) => {
                Self { reason: format!("{}; also, {}", own.reason, stop.reason), ..own }
            }
            (Some(only), None) | (None, Some(only)) => only,
            (None, None) => Self::fallback(&status, has_grown && !is_included),
        }
    }

    /// Queries the node for a problem that delays all payments.
    pub(super) fn query_network_problem(node: &Node, status_timeout: Duration) -> Option<Self> {
        match Self::connected_status(node, status_timeout) {
            Ok(status) => Self::find_network_problem(&status),
            Err(diagnosis) => Some(*diagnosis),
        }
    }

    /// Returns the node's status, unless the node does not respond or is cut off from its network.
    fn connected_status(node: &Node, timeout: Duration) -> Result<StatusView, Box<Self>> {
        let Ok(status) = node.status_within(timeout) else {
            let reason = format!("the node at {} does not answer", node.url());
            return Err(Box::new(Self::new(codes::NODE_UNREACHABLE, reason, Remedy::StartNode)));
        };
        let reason = if !has_committee(&status) && status.isolation().is_some() {
            "the node has no peer, so the rest of the network has not confirmed the payment"
        } else if !status.testnet && status.may_be_on_own_branch() {
            "the node has not caught up with any peer, so the network has not confirmed the payment"
        } else {
            return Ok(status);
        };
        Err(Box::new(Self::new(codes::ISOLATED, reason, Remedy::CheckNetwork)))
    }

    pub(super) fn new(code: &str, reason: impl Into<String>, remedy: Remedy) -> Self {
        Self { code: code.to_owned(), reason: reason.into(), remedy }
    }

    /// Looks in the node's status for a problem that delays all payments, such as a lost quorum or an
    /// unfinished sync.
    fn find_network_problem(status: &StatusView) -> Option<Self> {
        if let Some(concern) = status.concerns.iter().find(|concern| concern.stops) {
            let start = if concern.code == codes::NO_QUORUM { "the committee has no quorum; " } else { "" };
            let needs_no_miner = has_committee(status) || concern.code == codes::CHAIN_TIME;
            let remedy = if needs_no_miner { Remedy::CheckNetwork } else { Remedy::Mine };
            return Some(Self::new(
                &concern.code,
                format!("{start}the node reports: {}", concern.sentence),
                remedy,
            ));
        }
        let sync = status.syncing.as_ref()?;
        let reason =
            format!("the node is catching up, at block {} of {}", sync.current_height, sync.target_height);
        Some(Self::new(codes::SYNCING, reason, Remedy::Wait))
    }

    /// Returns a generic diagnosis, for use when no specific problem was found with the payment or the node.
    fn fallback(status: &StatusView, is_passed_over: bool) -> Self {
        if has_committee(status) {
            let reason = format!(
                "the committee has not decided on it; the node reports that it waits for {}",
                status.waits_for
            );
            Self::new(codes::UNDECIDED, reason, Remedy::CheckNetwork)
        } else if is_passed_over {
            Self::new(codes::PASSED_OVER, "blocks were mined without it", Remedy::Bump)
        } else if status.has_external_miner() {
            Self::new(codes::NO_BLOCK, "the node's miner has found no block", Remedy::CheckNetwork)
        } else {
            Self::new(codes::NO_BLOCK, "no block was mined", Remedy::Mine)
        }
    }
}

impl SenderQueue {
    /// Finds the reason why the transaction `own` cannot be included in a block. Checks for a nonce gap, a
    /// fee cap below the base fee (also in the sender's earlier transactions), and an insufficient balance.
    fn diagnose(&self, own: &Unsigned) -> Option<DelayDiagnosis> {
        let sender = own.sender;
        let gwei = |wei: u128| format_gwei(U256::from(wei));
        let missing = self.account.pending_nonce;
        if missing < own.nonce {
            let step = Remedy::FillGap { sender, nonce: missing, max_fee: self.base_fee.saturating_mul(2) };
            let reason = format!("nonce {missing} of the same account is missing, and must come first");
            return Some(DelayDiagnosis::new(codes::NONCE_MISSING, reason, step));
        }
        let too_low = |fee: u128| {
            format!(
                "offers at most {} gwei per gas, below the base fee of {} gwei",
                gwei(fee),
                gwei(self.base_fee)
            )
        };
        let earlier = || self.waiting.iter().filter(|entry| entry.nonce < own.nonce);
        if let Some(first) = earlier().find(|entry| entry.max_fee < self.base_fee) {
            let reason =
                format!("the payment with nonce {} comes first, and {}", first.nonce, too_low(first.max_fee));
            let step = Remedy::BumpEarlier(first.id);
            return Some(DelayDiagnosis::new(codes::EARLIER_FEE_TOO_LOW, reason, step));
        }
        if own.max_fee < self.base_fee {
            let reason = format!("it {}", too_low(own.max_fee));
            return Some(DelayDiagnosis {
                code: codes::FEE_TOO_LOW.to_owned(),
                reason,
                remedy: Remedy::Bump,
            });
        }
        let cost = |entry: &PoolEntry| {
            entry.value.saturating_add(U256::from(entry.max_fee).saturating_mul(U256::from(entry.gas_limit)))
        };
        let needed = earlier()
            .map(cost)
            .fold(own.value.saturating_add(own.fees().max_total_at(self.base_fee)), U256::saturating_add);
        // Check the nonce too: if the payment has just been executed, it is already deducted from the
        // balance.
        (self.account.nonce <= own.nonce && needed > self.account.balance).then(|| {
            let has = format_syn(self.account.balance);
            let reason = format!("the account has {has} SYN, too little for it and its earlier payments");
            DelayDiagnosis::new(
                codes::INSUFFICIENT_FUNDS,
                reason,
                Remedy::Fund { sender, amount: needed - self.account.balance },
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use synod_types::amount::{GWEI, SYN};
    use synod_types::{Address, B256, BlockHash, Bytes, Gas, Height};

    use super::*;
    use crate::payments::fees::Fees;
    use crate::payments::record::Call;

    /// Diagnoses a payment of 1 SYN with nonce 1, at a base fee of 2 gwei. If `earlier_fee` is given, the
    /// mempool also holds a payment of 1 SYN with nonce 0.
    fn diagnose(earlier_fee: Option<u128>, own_fee: u128, balance: u128) -> Option<DelayDiagnosis> {
        let sender = Address::repeat_byte(1);
        let value = U256::from(SYN);
        let earlier = earlier_fee.map(|fee| PoolEntry {
            id: TransactionId(B256::repeat_byte(0xee)),
            sender,
            nonce: 0,
            to: None,
            value,
            max_fee: fee * GWEI,
            max_tip: 0,
            gas_limit: 21_000,
            size: 0,
            waiting_ms: 0,
            local: true,
            reason: None,
        });
        let account = AccountView {
            address: sender,
            nonce: 0,
            balance: U256::from(balance * SYN),
            immature: U256::ZERO,
            pending_nonce: if earlier.is_some() { 2 } else { 0 },
            pending_out: U256::ZERO,
            pending_in: U256::ZERO,
            code_hash: None,
            height: Height(1),
            block_hash: BlockHash::default(),
        };
        let fees = Fees { max_fee: own_fee * GWEI, max_tip: 0, gas_limit: Gas(21_000), ..Fees::default() };
        let own = Unsigned::new(sender, 1, Call { to: None, value, data: Bytes::new() }, &fees);
        SenderQueue { account, waiting: earlier.into_iter().collect(), base_fee: 2 * GWEI }.diagnose(&own)
    }

    #[test]
    fn each_cause_of_a_stuck_payment_gets_the_matching_remedy() {
        assert_eq!(diagnose(Some(2), 2, 3), None);
        assert_eq!(diagnose(Some(2), 1, 3).unwrap().remedy, Remedy::Bump);
        let sender = Address::repeat_byte(1);
        for (found, code, remedy) in [
            (diagnose(None, 1, 3), "nonce_missing", Remedy::FillGap { sender, nonce: 0, max_fee: 4 * GWEI }),
            (
                diagnose(Some(1), 2, 3),
                "earlier_fee_too_low",
                Remedy::BumpEarlier(TransactionId(B256::repeat_byte(0xee))),
            ),
            (
                diagnose(Some(2), 2, 2),
                "insufficient_funds",
                Remedy::Fund { sender, amount: U256::from(84_000 * GWEI) },
            ),
        ] {
            let found = found.unwrap();
            assert_eq!((found.code.as_str(), found.remedy), (code, remedy));
        }
    }
}

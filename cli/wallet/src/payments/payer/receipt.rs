//! Builds the receipt that a command shows for a payment.

use synod_api::types::{ReceiptView, TransactionStatus, TransactionStatusView};
use synod_client::{Check, Checked};
use synod_types::{Bytes, Epoch, Gas, U256};

use super::Payer;
use crate::payments::record::{Inclusion, PaymentKey, Status};

impl Payer<'_> {
    /// Returns the status and receipt of a payment's transaction. If the payment was executed but no node
    /// returns its receipt, the receipt is rebuilt from the wallet's journal, without events.
    pub fn receipt(&self, key: PaymentKey) -> Checked<TransactionStatusView> {
        let pending = TransactionStatusView {
            id: self.journal().id(key),
            status: if self.journal().status(key) == Status::AssumedPaid {
                TransactionStatus::Unknown
            } else {
                TransactionStatus::Pending
            },
            transaction: None,
            receipt: None,
            block_hash: None,
            height: None,
            block_time: None,
            index: None,
            depth: None,
            work_on_top: None,
            settled: false,
            reason: None,
            replaced_by: None,
            tip_height: self.latest.height,
        };
        let Some(inclusion) = self.journal().status(key).inclusion() else {
            return Checked {
                value: pending,
                check: self.unproven("the transaction is in no certified block"),
            };
        };
        let fetched = self.peers.iter().filter_map(|peer| peer.node.checked_transaction(inclusion.id).ok());
        let mut views = self.latest.receipts.iter().cloned().chain(fetched);
        let fits = |Checked { value, check }: &Checked<TransactionStatusView>| {
            value.id == inclusion.id && value.receipt.is_some() && !matches!(check, Check::Unproven(_))
        };
        match views.find(fits) {
            Some(Checked { value, check }) => {
                let settled = self.engine.counts_as_settled(inclusion);
                Checked { value: TransactionStatusView { settled, ..value }, check }
            }
            None => self.recorded_receipt(key, inclusion, pending),
        }
    }

    fn recorded_receipt(
        &self,
        key: PaymentKey,
        inclusion: Inclusion,
        pending: TransactionStatusView,
    ) -> Checked<TransactionStatusView> {
        let gas_used = inclusion.gas_used.unwrap_or_default();
        let receipt = ReceiptView {
            succeeded: inclusion.succeeded,
            gas_used: Gas(gas_used),
            effective_fee: inclusion
                .fee
                .checked_div(U256::from(gas_used))
                .unwrap_or_default()
                .saturating_to(),
            fee: inclusion.fee,
            created: None,
            output: Bytes::new(),
            reason: None,
            logs: Vec::new(),
        };
        let value = TransactionStatusView {
            status: TransactionStatus::Included,
            receipt: Some(receipt),
            block_hash: inclusion.block_hash,
            height: Some(inclusion.height),
            depth: Some(self.confirmations(inclusion)),
            settled: self.engine.counts_as_settled(inclusion),
            ..pending
        };
        let node = &self.session.node;
        if self.journal().slot_of(key).is_carried_over {
            node.warn("the payment was made on the linked earlier network, and its block number refers to that network".to_owned());
            return Checked { value, check: self.unproven("the payment was made on an earlier network") };
        }
        node.warn("no node shows the payment's block, so this receipt comes from the wallet's journal, without events".to_owned());
        let check = if inclusion.checked {
            node.check_relying_on_epochs_through(Epoch(u64::MAX))
        } else {
            self.unproven("the payment was made without checks")
        };
        Checked { value, check }
    }

    /// The number of confirmations of a transaction.
    pub(super) fn confirmations(&self, inclusion: Inclusion) -> u64 {
        self.latest.height.0.saturating_sub(inclusion.height.0).saturating_add(1)
    }

    fn unproven(&self, reason: &str) -> Check {
        if self.session.node.verifies_responses() {
            Check::Unproven(reason.to_owned())
        } else {
            Check::Skipped
        }
    }
}

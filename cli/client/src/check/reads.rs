//! Verified reads of accounts, transactions, blocks and committees. Each read rebuilds the response from its
//! proof and compares the result with what the node returned.

use std::collections::{BTreeMap, HashMap};

use serde::Serialize;
use serde_json::{Value, json};
use synod_api::types::{
    AccountView, BlockReference, BlockTransactions, BlockView, CommitteeView, TransactionStatus,
    TransactionStatusView, TransactionView,
};
use synod_types::proof::account::Account;
use synod_types::transaction::Chain;
use synod_types::{Address, Commitment, Epoch, Height, Transaction, TransactionId, U256, UnixMillis};

use super::fetch::{block_from_view, decode_certificate};
use super::proofs::{self, Entry, Excerpt};
use super::{Check, Checked, Fault, refuted};
use crate::node::{CallError, Node};

/// A transaction's position in the chain, as reported by a node.
#[derive(Debug, Clone, Copy)]
pub struct TransactionPosition {
    pub id: TransactionId,
    pub height: Height,
    pub index: u32,
}

type Transactions = Vec<Checked<TransactionStatusView>>;

impl Node {
    /// Reads and verifies an account at the chain tip. With `linearizable`, the read is at or above a height
    /// that a quorum has confirmed. The account's pending amounts are not proven.
    pub fn checked_account(
        &self,
        address: Address,
        linearizable: bool,
    ) -> Result<Checked<AccountView>, CallError> {
        let seen = self.checks.store.height();
        let lowest = std::cell::Cell::new(Height(0));
        let ask = || {
            if !linearizable {
                return self.account(address);
            }
            let height = self.read_index()?.height;
            lowest.set(height.max(seen));
            self.account_at(address, BlockReference::Height(height))
        };
        self.query_and_verify(ask, |view| {
            let check = self.prove_account(address, view)?;
            self.warn_if_behind(view.height, seen);
            if view.height < lowest.get() {
                return Err(Fault::Unproven(format!(
                    "the node has no proof at or above block {}",
                    lowest.get()
                )));
            }
            Ok(check)
        })
    }

    /// Reads and verifies a transaction's status. The result is `settled` only if finality is proven;
    /// otherwise only the transaction's id and signature are verified.
    pub fn checked_transaction(
        &self,
        id: TransactionId,
    ) -> Result<Checked<TransactionStatusView>, CallError> {
        Ok(self.check_transactions(&[id], || Ok(vec![self.transaction(id)?]))?.remove(0))
    }

    /// Reads and verifies the status of several transactions, like `checked_transaction`.
    pub fn checked_transactions(&self, ids: &[TransactionId]) -> Result<Transactions, CallError> {
        self.check_transactions(ids, || self.transactions(ids))
    }

    /// Verifies that each transaction is at the block position that the node reported, and returns the proven
    /// transactions. If the node's proof is false, the client switches to the next node and returns an empty
    /// list.
    pub fn verify_transactions_at(
        &self,
        positions: &[TransactionPosition],
    ) -> Result<Transactions, CallError> {
        match self.prove_positions(positions.iter().copied()) {
            Ok(all) => Ok(all.into_values().flatten().collect()),
            Err(fault) => self.handle_failed_verification(fault).map(|_| Vec::new()),
        }
    }

    /// Reads and verifies a block. The result is `settled` only if the block is proven final.
    pub fn checked_block(
        &self,
        reference: BlockReference,
        full: bool,
    ) -> Result<Checked<BlockView>, CallError> {
        let seen = self.checks.store.height();
        self.query_and_verify(
            || self.block(reference, full),
            |view| {
                view.settled = false;
                let block = match (full, &view.transactions) {
                    (false, BlockTransactions::Ids(ids)) if !ids.is_empty() => {
                        block_from_view(&self.block(BlockReference::Height(view.height), true)?)?
                    }
                    _ => block_from_view(view)?,
                };
                let is_full = full && !block.transactions.is_empty();
                let built = BlockView::new(&block, is_full, self.checks.trust.genesis_hash);
                compare_with_proven(
                    "block",
                    view,
                    &BlockView { depth: view.depth, work: view.work, ..built },
                )?;
                let is_asked = match reference {
                    BlockReference::Genesis => view.height == Height(0),
                    BlockReference::Height(height) => view.height == height,
                    BlockReference::Hash(hash) => [hash, hash.reversed()].contains(&view.hash),
                    _ => {
                        self.warn_if_behind(view.height, seen);
                        true
                    }
                };
                if !is_asked {
                    return Err(Fault::Refuted(format!("it gives block {} for {reference}", view.height)));
                }
                let check = self.prove_finality(&block)?;
                view.settled = true;
                view.depth = view.depth.max(1);
                Ok(check)
            },
        )
    }

    /// Reads the committee and verifies its epoch, consensus protocol, members and quorum size.
    pub fn checked_validators(&self) -> Result<Checked<CommitteeView>, CallError> {
        self.query_and_verify(
            || self.validators(),
            |view| {
                let committee = self.committee(Epoch(view.epoch))?;
                let record = committee.record();
                let quorums = committee.record().check().map_err(refuted)?;
                let reported =
                    view.members.iter().map(|member| json!([member.name, member.key, member.incarnation]));
                let proven =
                    record.members.iter().map(|member| json!([member.name, member.key, member.incarnation]));
                compare_with_proven("members", &Value::from_iter(reported), &Value::from_iter(proven))?;
                compare_with_proven("ordering", &view.ordering, &record.ordering)?;
                compare_with_proven("base", &view.base, &record.base)?;
                compare_with_proven("quorum", &(view.quorum as usize), &quorums.quorum)?;
                compare_with_proven("faults", &(view.faults as usize), &quorums.faults)?;
                Ok(self.check_relying_on_epochs_through(record.epoch))
            },
        )
    }

    /// Returns the commitment (extended header, with the state root and base fee) of the node's highest
    /// certified block. Returns `None` if the node cannot prove that block.
    pub fn proven_commitment(&self) -> Result<Option<Commitment>, CallError> {
        let prove = |commitment: &mut Option<Commitment>| {
            let Checked { value, check } = self.fetch_verified_excerpt(self.status()?.settled_height, &[])?;
            *commitment = Some(value.commitment);
            Ok(check)
        };
        Ok(self.query_and_verify(|| Ok(None), prove)?.value)
    }

    fn prove_account(&self, address: Address, view: &mut AccountView) -> Result<Check, Fault> {
        let mut proven = AccountView { address, immature: U256::ZERO, ..view.clone() };
        let check = if view.height == Height(0) {
            let genesis = self.proven_genesis()?;
            proven.balance = genesis.alloc.get(&address).copied().unwrap_or_default();
            proven.nonce = genesis.contracts.get(&address).map_or(0, |contract| contract.nonce);
            Check::Proven(None)
        } else {
            let given = self.account_proof(address)?;
            compare_with_proven("the address of its proof", &given.address, &address)?;
            let proof = proofs::account(&given).map_err(refuted)?;
            let Account { nonce, balance, code_hash } = proof.account;
            let height = given.height;
            let block_hash = given.block_hash;
            let code_hash = code_hash.map(|hash| *hash);
            proven = AccountView { nonce, balance, code_hash, height, block_hash, ..proven };
            self.verify_certified_header(
                &proof.header,
                height,
                &decode_certificate(given.certificate.as_ref())?,
            )?
            .check
        };
        // New blocks may have arrived between the two responses, so compare only at equal heights.
        if view.height == proven.height {
            compare_with_proven("account", view, &proven)?;
        }
        *view = AccountView { pending_nonce: proven.pending_nonce.max(proven.nonce), ..proven };
        Ok(check)
    }

    fn check_transactions(
        &self,
        ids: &[TransactionId],
        ask: impl Fn() -> Result<Vec<TransactionStatusView>, CallError>,
    ) -> Result<Transactions, CallError> {
        let unchecked =
            || Ok(ask()?.into_iter().map(|value| Checked { value, check: Check::Skipped }).collect());
        let prove = |all: &mut Transactions| {
            let position_of = |view: &TransactionStatusView| {
                Some(TransactionPosition { id: view.id, height: view.height?, index: view.index? })
            };
            let proofs = self.prove_positions(
                all.iter()
                    .filter(|status| status.value.settled)
                    .filter_map(|status| position_of(&status.value)),
            );
            // If there is no fallback node, these responses are returned, so each must be marked as unproven.
            let (proofs, unusable) = match proofs {
                Err(Fault::Unusable(reason)) => (HashMap::new(), Some(reason)),
                proofs => (proofs?, None),
            };
            let no_proof = unusable.as_deref().unwrap_or("the transaction is in no certified block");
            for (id, Checked { value: view, check }) in ids.iter().zip(all) {
                compare_with_proven("id", &view.id.to_string(), &id.to_string())?;
                *check = match proofs.get(id) {
                    Some(Ok(proven)) => adopt_proven_status(view, proven)?,
                    Some(Err(reason)) => self.verify_without_block(view, reason)?,
                    None => self.verify_without_block(view, no_proof)?,
                };
            }
            unusable.map_or(Ok(Check::Skipped), |reason| Err(Fault::Unusable(reason)))
        };
        Ok(self.query_and_verify(unchecked, prove)?.value)
    }

    /// Verifies the parts of a transaction that need no block: its id, signature and fields.
    fn verify_without_block(&self, view: &mut TransactionStatusView, reason: &str) -> Result<Check, Fault> {
        view.settled = false;
        if view.status != TransactionStatus::Included {
            view.receipt = None;
            view.height = None;
            view.block_hash = None;
            view.depth = None;
        }
        if let (Some(reported), Ok(committees)) = (&view.transaction, self.committees()) {
            let chain = Chain::native(committees.chain_id(), self.checks.trust.genesis_hash).at_its_widest();
            let signed = Transaction::from_bytes(&reported.raw).map_err(refuted)?;
            let signed = signed.verify(&Chain { takes_unprotected: true, ..chain }).map_err(refuted)?;
            compare_with_proven("id", &view.id.to_string(), &signed.id().to_string())?;
            compare_with_proven(
                "transaction",
                reported,
                &TransactionView::new(signed.transaction(), view.id, signed.sender()),
            )?;
        }
        Ok(Check::Unproven(reason.to_owned()))
    }

    /// Returns the proven status of each transaction, or the reason why it is unproven. Fetches one proof per
    /// block.
    fn prove_positions(
        &self,
        positions: impl Iterator<Item = TransactionPosition>,
    ) -> Result<HashMap<TransactionId, Result<Checked<TransactionStatusView>, String>>, Fault> {
        let mut blocks = BTreeMap::<Height, Vec<TransactionPosition>>::new();
        let mut all = HashMap::new();
        positions.for_each(|position| blocks.entry(position.height).or_default().push(position));
        for (height, positions) in blocks {
            let Checked { value: excerpt, check } = match self.fetch_verified_excerpt(
                height,
                &Vec::from_iter(positions.iter().map(|position| position.index)),
            ) {
                Err(Fault::Unproven(reason)) => {
                    all.extend(positions.iter().map(|position| (position.id, Err(reason.clone()))));
                    continue;
                }
                excerpt => excerpt?,
            };
            let mut views: HashMap<_, _> =
                transaction_status_views(&excerpt).map(|view| (view.id, view)).collect();
            for TransactionPosition { id, index, .. } in positions {
                match views.remove(&id) {
                    Some(value) => drop(all.insert(id, Ok(Checked { value, check: check.clone() }))),
                    None if all.contains_key(&id) => {}
                    None => {
                        return Err(Fault::Refuted(format!(
                            "it says that {id} is at place {index} of block {height}, but its proof does not have it"
                        )));
                    }
                }
            }
        }
        Ok(all)
    }
}

fn transaction_status_views(
    Excerpt { header, commitment, entries }: &Excerpt,
) -> impl Iterator<Item = TransactionStatusView> {
    let block_hash = Some(header.hash());
    entries.iter().map(move |Entry { index, transaction, receipt }| TransactionStatusView {
        id: receipt.transaction,
        status: TransactionStatus::Included,
        transaction: Some(TransactionView::new(transaction, receipt.transaction, transaction.sender())),
        receipt: Some(receipt.into()),
        block_hash,
        height: Some(commitment.height),
        block_time: Some(UnixMillis(u64::from(header.time) * 1000 + u64::from(commitment.millis))),
        index: Some(*index),
        depth: Some(1),
        work_on_top: None,
        settled: true,
        reason: None,
        replaced_by: None,
        tip_height: commitment.height,
    })
}

/// Compares the status that the node reported with the proven status, ignoring the fields that depend on
/// later blocks.
fn adopt_proven_status(
    view: &mut TransactionStatusView,
    proven: &Checked<TransactionStatusView>,
) -> Result<Check, Fault> {
    // Different releases format the same revert data differently.
    if let (Some(reported), Some(receipt)) = (&mut view.receipt, &proven.value.receipt) {
        reported.reason.clone_from(&receipt.reason);
    }
    view.depth = view.depth.max(Some(1));
    let TransactionStatusView { depth, work_on_top, tip_height, .. } = *view;
    compare_with_proven(
        "",
        view,
        &TransactionStatusView { depth, work_on_top, tip_height, ..proven.value.clone() },
    )?;
    Ok(proven.check.clone())
}

/// Compares a reported value with the proven value. The error names the first field that differs.
fn compare_with_proven<T: Serialize + PartialEq>(name: &str, reported: &T, proven: &T) -> Result<(), Fault> {
    if reported == proven {
        return Ok(());
    }
    let reported = json!(reported);
    let proven = json!(proven);
    for (key, field) in reported.as_object().into_iter().flatten() {
        compare_with_proven(format!("{name}.{key}").trim_start_matches('.'), field, &proven[key])?;
    }
    for (index, item) in reported.as_array().into_iter().flatten().enumerate() {
        compare_with_proven(&format!("{name}[{index}]"), item, &proven[index])?;
    }
    Err(Fault::Refuted(format!(
        "it says that {name} is {:.100}, but it is {:.100}",
        reported.to_string(),
        proven.to_string()
    )))
}

//! Checks a payment list before anything is signed. Rows that execute contract code are simulated to find
//! failures and gas limits, and the list is checked against the network's rules.

use std::collections::{BTreeMap, BTreeSet};

use synod_api::codes;
use synod_api::types::{AccountView, BlockReference, CallRequest};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_pool::Rejection;
use synod_types::rules::Who;
use synod_types::{Address, ForkName, Gas, Height};
use synod_vm::fork::Fork;
use synod_wallet::names::Account;
use synod_wallet::names::directory::Directory;
use synod_wallet::payments::draft::expiry_unsupported_error;
use synod_wallet::payments::list::{Entry, List};
use synod_wallet::tables::{Faults, format_row_ranges};
use synod_wallet::text::progress_bar;
use synod_wallet::tokens::Token;

use super::Paying;
use crate::client::batch::BATCH;
use crate::client::local_refusal_failure;
use crate::paying::dry_run::{
    call_request_for_transfer, inexact_delivery_warning, payment_gas_limit, token_transfer_gas_limit,
};

impl Paying<'_> {
    /// Sets the gas limits of the rows that need no simulation.
    pub(super) fn set_default_gas_limits(&self, list: &mut List<'_>) {
        for entry in &mut list.entries {
            // An earlier command has simulated such a row. If the payment has executed since, a second simulation could fail.
            let earlier =
                entry.payment.map(|key| list.payer.journal().latest_attempt(key).fees.gas_limit_with_claim());
            entry.gas = self.command.options.fees.gas_limit.or(earlier).unwrap_or(self.fees.gas_limit.0);
        }
    }

    /// Simulates the unpaid rows of a payment list to set their gas limits, and adds each row that would fail
    /// to `faults`. Returns warnings, for example about tokens that would not arrive in full.
    pub(super) fn simulate_rows(&self, list: &mut List<'_>, faults: &mut Faults) -> Outcome<Vec<String>> {
        let mut due: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for entry in list.entries.iter_mut().filter(|entry| entry.payment.is_none() && !entry.is_cancelled) {
            due.entry(entry.transfer.token).or_default().push(entry);
        }
        let mut warnings = Vec::new();
        for (asset, mut due) in due {
            match self.assets.of(asset).token() {
                Some(token) => warnings.extend(
                    self.simulate_token_transfers(token, &mut due, faults)?
                        .into_iter()
                        .chain(token.decimals_warning()),
                ),
                None => self.simulate_coin_payments(&mut due, faults)?,
            }
        }
        Ok(warnings)
    }

    /// Applies the mempool's admission rules locally, so that a list that the node would reject is never
    /// signed.
    pub(super) fn check_mempool_admission(&self, list: &List<'_>, account: &AccountView) -> Outcome<()> {
        let due = list.entries.iter().filter(|entry| entry.payment.is_none() && !entry.is_cancelled);
        let Some(limit) = due.map(|entry| Gas(entry.gas)).max() else { return Ok(()) };
        if self.signer.signs_as_ethereum() && self.fees.valid_until.is_some() {
            return Err(expiry_unsupported_error());
        }
        let rules = self.payment.session.node.rules(Some(account.address), None)?;
        let settings = &rules.settings;
        let next = Height(rules.height.0.saturating_add(1));
        if self.signer.signs_as_ethereum() && !settings.ethereum_transactions {
            let message = "this network does not accept transactions from Ethereum accounts";
            return Err(
                Failure::new(Exit::Refused, codes::NOT_PERMITTED, message).hint("pay from a native account")
            );
        }
        let max_fee = self.fees.max_fee;
        let floor = settings.fees.base_fee_floor.into();
        let block = settings.limits.block_gas;
        let rejections = [
            (settings.senders != Who::All && rules.accounts.is_empty())
                .then_some(Rejection::MayNotSend(account.address)),
            (!settings.free && max_fee < floor).then_some(Rejection::FeeTooLow { max_fee, floor }),
            self.fees
                .valid_until
                .filter(|last| *last < next)
                .map(|valid_until| Rejection::Expired { valid_until, next }),
            (limit > block).then_some(Rejection::GasTooHigh { limit, block }),
            settings
                .limits
                .transaction_gas
                .filter(|cap| limit > *cap)
                .map(|cap| Rejection::GasAboveCap { limit, cap }),
        ];
        rejections
            .iter()
            .flatten()
            .next()
            .map_or(Ok(()), |rejection| Err(local_refusal_failure(&rejection.into())))
    }

    fn simulate_coin_payments(&self, due: &mut [&mut Entry], faults: &mut Faults) -> Outcome<()> {
        let names = &self.payment.session.names;
        let from = self.signer.account().address;
        let contracts = self.contract_recipients(due.iter().map(|entry| entry.transfer.to).collect())?;
        for entry in due.iter_mut().filter(|entry| contracts.contains(&entry.transfer.to)) {
            let to = Account { name: names.title(entry.transfer.to)?, address: entry.transfer.to };
            let fees = &self.command.options.fees;
            let force = self.command.force;
            match payment_gas_limit(&self.payment, from, &to, entry.transfer.amount, fees, force) {
                Ok(gas) => entry.gas = fees.gas_limit_for_name(gas),
                Err(failure) if matches!(failure.code(), codes::WOULD_FAIL | codes::NO_CODE) => {
                    faults.add(entry.row, failure);
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(())
    }

    /// Returns the recipients that have code, are precompiles, or are saved as contracts in the wallet.
    fn contract_recipients(&self, recipients: BTreeSet<Address>) -> Outcome<BTreeSet<Address>> {
        let session = self.payment.session;
        let recipients = Vec::from_iter(recipients);
        let progress = self.payment.context.output.progress("checking the recipients");
        let mut contracts = BTreeSet::new();
        for (done, group) in (0..).step_by(BATCH).zip(recipients.chunks(BATCH)) {
            progress.set_message(format!(
                "checking {}",
                progress_bar(done, recipients.len() as u64, "recipient")
            ));
            for account in session.node.accounts(group)? {
                let is_built_in = Fork::named(ForkName::NEWEST).precompile(&account.address).is_some();
                if account.code_hash.is_some()
                    || is_built_in
                    || session.names.book().at(account.address).is_some()
                {
                    contracts.insert(account.address);
                }
            }
        }
        Ok(contracts)
    }

    /// Simulates each token transfer independently, and gives all of them the gas limit of the most expensive
    /// one.
    fn simulate_token_transfers(
        &self,
        token: &Token,
        due: &mut [&mut Entry],
        faults: &mut Faults,
    ) -> Outcome<Option<String>> {
        let session = self.payment.session;
        let from = self.signer.account().address;
        let directory = Directory { names: &session.names, book: session.names.book() };
        let mut doubts = Vec::new();
        let progress = self.payment.context.output.progress("simulating the rows");
        let mut costliest = None;
        for (done, group) in (0..).step_by(BATCH).zip(due.chunks(BATCH)) {
            progress.set_message(format!("simulating {}", progress_bar(done, due.len() as u64, "row")));
            let requests: Vec<CallRequest> =
                group.iter().map(|entry| call_request_for_transfer(from, &entry.transfer)).collect();
            let views = session.node.call_contracts(&requests, BlockReference::Latest)?;
            for ((entry, request), view) in group.iter().zip(requests).zip(views) {
                let tried = if view.succeeded || self.command.force {
                    inexact_delivery_warning(token, &entry.transfer, &view, self.command.force)
                } else {
                    let reason = directory.decode_failure_reason(
                        &view.output,
                        view.reason.as_deref(),
                        request.to,
                        None,
                    );
                    Err(Failure::new(Exit::Refused, codes::WOULD_FAIL, format!("this would fail: {reason}")))
                };
                let Ok(doubt) = tried.map_err(|failure| faults.add(entry.row, failure)) else { continue };
                doubts.extend(doubt.map(|doubt| (entry.row, doubt)));
                if costliest.as_ref().is_none_or(|(most, _)| view.gas_used > *most) {
                    costliest = Some((view.gas_used, request));
                }
            }
        }
        drop(progress);
        let Some((_, request)) = costliest else { return Ok(None) };
        let gas =
            token_transfer_gas_limit(&self.payment, request, &self.command.options.fees, self.command.force)?;
        let gas = self.command.options.fees.gas_limit_for_name(gas);
        due.iter_mut().for_each(|entry| entry.gas = gas);
        Ok(doubts.split_first().map(|((row, doubt), others)| match others {
            [] => format!("row {row}: {doubt}"),
            _ => format!(
                "row {row}: {doubt}; {} may not arrive in full, either",
                format_row_ranges(others.iter().map(|(row, _)| *row))
            ),
        }))
    }
}

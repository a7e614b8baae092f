//! Tries out the rows that run a contract's code, and finds their gas limits.

use std::collections::BTreeSet;

use synod_api::types::{BlockReference, CallRequest};
use synod_types::{Address, ForkName};
use synod_vm::fork::Fork;

use super::Paying;
use crate::client::Settle;
use crate::client::batch::BATCH;
use crate::commands::wallet::trial::{payment_gas, token_gas};
use crate::contract::book::Directory;
use crate::contract::reason::Reason;
use crate::failure::{Exit, Failure, Outcome};
use crate::progress::bar;
use crate::table::Faults;
use crate::wallet::asset;
use crate::wallet::list::{Entry, List};
use crate::wallet::names::Account;
use crate::wallet::token::Token;

impl Paying<'_> {
    /// Sets the gas limit of each entry, and adds a fault for each that would fail.
    pub(super) fn try_out(&self, list: &mut List, faults: &mut Faults) -> Outcome<()> {
        let mut due = Vec::new();
        for entry in &mut list.entries {
            let Some(nonce) = entry.nonce else {
                due.push(entry);
                continue;
            };
            // An earlier command has tried it out. A block may have made it since, and then a second trial could fail.
            let earlier = list.journal.slot(nonce).and_then(|slot| slot.attempt(&entry.transfer));
            entry.gas = self
                .command
                .options
                .fees
                .gas_limit
                .or(earlier.map(|attempt| attempt.gas))
                .unwrap_or(entry.gas);
        }
        match self.asset.token() {
            Some(_) => self.try_transfers(&mut due, faults),
            None => self.try_payments(&mut due, faults),
        }
    }

    fn try_payments(&self, due: &mut [&mut Entry], faults: &mut Faults) -> Outcome<()> {
        let (names, from) = (&self.payment.session.names, self.signer.account().address);
        let contracts = self.contracts(due.iter().map(|entry| entry.transfer.to).collect())?;
        for entry in due.iter_mut().filter(|entry| contracts.contains(&entry.transfer.to)) {
            let to = Account { name: names.title(entry.transfer.to)?, address: entry.transfer.to };
            let (fees, force) = (&self.command.options.fees, self.command.force);
            match payment_gas(&self.payment, from, &to, entry.transfer.amount, fees, force) {
                Ok(gas) => entry.gas = gas,
                Err(failure) if matches!(failure.code(), "would_fail" | "no_code") => {
                    faults.add(entry.row, failure);
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(())
    }

    /// The recipients that may have code, or that the wallet takes for contracts.
    fn contracts(&self, recipients: BTreeSet<Address>) -> Outcome<BTreeSet<Address>> {
        let (session, recipients) = (self.payment.session, Vec::from_iter(recipients));
        let (progress, mut contracts) =
            (self.payment.context.output.progress("checking the recipients"), BTreeSet::new());
        for (done, group) in (0..).step_by(BATCH).zip(recipients.chunks(BATCH)) {
            progress.say(format!("checking {}", bar(done, recipients.len() as u64, "recipient")));
            for account in session.node.accounts(group).settle()? {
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

    /// Tries each transfer of a token alone. All get the gas limit of the one that uses the most.
    fn try_transfers(&self, due: &mut [&mut Entry], faults: &mut Faults) -> Outcome<()> {
        let (session, from) = (self.payment.session, Some(self.signer.account().address));
        let directory = Directory { names: &session.names, book: session.names.book() };
        let request = |entry: &Entry| {
            let (to, value, data) =
                asset::call(entry.transfer.token, entry.transfer.to, entry.transfer.amount);
            CallRequest { from, to: Some(to), value, data, ..CallRequest::default() }
        };
        let (progress, mut costliest) = (self.payment.context.output.progress("trying the rows out"), None);
        for (done, group) in (0..).step_by(BATCH).zip(due.chunks(BATCH)) {
            progress.say(format!("trying out {}", bar(done, due.len() as u64, "row")));
            let requests: Vec<CallRequest> = group.iter().map(|entry| request(entry)).collect();
            let views = session.node.calls(&requests, BlockReference::Latest).settle()?;
            for ((entry, request), view) in group.iter().zip(requests).zip(views) {
                let reason = match view.succeeded {
                    true => Token::has_refused(&view.output)
                        .then(|| Reason::halted("the token refuses the transfer")),
                    false => Some(directory.reason(&view.output, view.reason.as_deref(), request.to, None)),
                };
                if let Some(reason) = reason.filter(|_| !self.command.force) {
                    faults.add(
                        entry.row,
                        Failure::new(Exit::Refused, "would_fail", format!("this would fail: {reason}")),
                    );
                } else if costliest.as_ref().is_none_or(|(most, _)| view.gas_used > *most) {
                    costliest = Some((view.gas_used, request));
                }
            }
        }
        drop(progress);
        let Some((_, request)) = costliest else { return Ok(()) };
        let gas = token_gas(&self.payment, request, &self.command.options.fees, self.command.force)?;
        due.iter_mut().for_each(|entry| entry.gas = gas);
        Ok(())
    }
}

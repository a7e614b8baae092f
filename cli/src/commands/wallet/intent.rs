//! The steps that all commands which sign and send share, so that a transaction is sent only once.
//!
//! The order of the steps keeps money safe: look for the same transaction among those that no command has reported;
//! check the balance; open the key; show the transaction and ask for confirmation; lock the account; bring the outbox up
//! to date and look again; sign; write to disk; submit; unlock the account; wait; report.

use std::time::{Duration, Instant};

use clap::Args;
use synod_api::types::AccountView;
use synod_client::{Check, Checked};
use synod_types::amount::format_syn;
use synod_types::{Address, Bytes, Height, U256, UnixMillis};

use super::payment::{Payment, Sent, WaitOptions, open};
use crate::client::{Settle, interrupt};
use crate::commands::chain::ago;
use crate::context::{Context, Session};
use crate::failure::{Exit, Failure, Outcome};
use crate::wallet::delivery::{Open, Rerun, Unreported, outcome_unknown};
use crate::wallet::draft::{self, Draft, Unsigned};
use crate::wallet::fees::{FeeOptions, suggested};
use crate::wallet::locks;
use crate::wallet::maturity::Maturity;
use crate::wallet::names::{Account, Signer};
use crate::wallet::nonces;
use crate::wallet::outbox::{Purpose, Record, Slot};
use crate::wallet::password::PasswordSource;

/// The flags of every command that signs and sends.
#[derive(Debug, Clone, Args)]
pub(crate) struct SendOptions {
    /// Send a new transaction, even if an earlier command for the same one timed out or was interrupted
    #[arg(long)]
    pub(crate) again: bool,
    /// Do not ask for confirmation; test networks never ask
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    pub(crate) waiting: WaitOptions,
    #[command(flatten)]
    pub(crate) fees: FeeOptions,
    #[command(flatten)]
    pub(super) password: PasswordSource,
}

impl SendOptions {
    /// The defaults, for a command that pays from a funded account of a test network.
    pub(crate) fn of_testnet(waiting: WaitOptions, again: bool) -> Self {
        let (fees, password) = (FeeOptions::default(), PasswordSource::from_file(None));
        Self { again, yes: true, waiting, fees, password }
    }

    /// Whether the flags spare the user the question.
    pub(super) fn is_confirmed(&self, context: &Context) -> bool {
        self.yes || context.output.is_json()
    }

    /// Prepares to pay from `sender`'s account.
    ///
    /// # Errors
    /// When there is no home.
    pub(crate) fn payment<'a>(
        &'a self,
        context: &'a Context,
        session: &'a Session,
        sender: Address,
    ) -> Outcome<Payment<'a>> {
        let rerun = if self.again { Rerun::PaysAgain } else { Rerun::Resumes };
        Payment::new(context, session, sender, &self.waiting, rerun)
    }
}

/// A transaction to make.
pub(crate) struct Intent<'a> {
    /// The account that signs and pays.
    pub(crate) signer: &'a Signer,
    /// The recipient or the called contract; `None` creates a contract.
    pub(crate) to: Option<&'a Account>,
    /// The money to send, in wei.
    pub(crate) value: U256,
    /// The call data, or the bytecode that creates the contract.
    pub(crate) data: &'a Bytes,
    /// The call as text.
    pub(crate) action: Option<&'a str>,
    /// The command's request, if its transaction will differ once this one has taken effect.
    pub(crate) request: Option<&'a str>,
    /// The question to confirm on networks with real money.
    pub(crate) question: &'a str,
    /// The flags.
    pub(crate) options: &'a SendOptions,
}

impl Payment<'_> {
    /// Submits an intent, or resumes the same transaction of an earlier command. `prepare` runs only for a new
    /// transaction, and returns its gas limit.
    ///
    /// # Errors
    /// When nothing was sent; or the failure says that something may have been sent.
    pub(crate) fn make(&self, intent: &Intent<'_>, prepare: impl FnOnce() -> Outcome<u64>) -> Outcome<Sent> {
        let from = intent.signer.account().address;
        // This comes before any trial, and any question for a password.
        if !intent.options.again
            && let Some(sent) = self.resume(from, |record| intent.is_done_by(record))?
        {
            return Ok(sent);
        }
        self.carry_out(intent, prepare()?)
    }

    /// Finds the newest transaction that `fits` and that no command has reported, and tells the user about it.
    ///
    /// # Errors
    /// As [`crate::wallet::delivery::Delivery::reconcile`], and when the node cannot tell its outcome.
    pub(crate) fn resume(&self, from: Address, fits: impl Fn(&Record) -> bool) -> Outcome<Option<Sent>> {
        if self.outbox.slots()?.is_empty() && self.outbox.refused().slots()?.is_empty() {
            return Ok(None);
        }
        interrupt::arm();
        let (wallet, session) = (self.context.wallet()?, self.session);
        let _lock = locks::lock(&wallet, &session.network, from, &session.node, &self.context.output)?;
        self.take_over(self.delivery().reconcile()?, fits)
    }

    fn take_over(&self, open: Open, fits: impl Fn(&Record) -> bool) -> Outcome<Option<Sent>> {
        let found =
            self.abandoned(open.unreported.into_iter().rev().filter(|earlier| fits(&earlier.record)))?;
        let Some(Unreported { slot, record, doubt }) = found else { return Ok(None) };
        let (id, when) = (record.id, ago(UnixMillis(record.created_at)));
        if let Some(base) = doubt {
            return Err(outcome_unknown(id, base)
                .at(&format!("the same payment was sent {when}"))
                .hint("ask a node that has all blocks with --rpc; --again pays even if this one was made"));
        }
        if slot.reported().is_none() {
            self.outbox.mark(&slot, false)?;
        }
        self.context.output.note(format_args!(
            "resuming the same payment, which was sent {when} and not reported; nothing new is sent (--again makes a second \
             one): {id}"
        ));
        Ok(Some(Sent { slot, resumed: true }))
    }

    /// Claims the first of some `equal` payments whose command has ended. It is an error if all their commands still run.
    fn abandoned(&self, equal: impl Iterator<Item = Unreported>) -> Outcome<Option<Unreported>> {
        let mut running = None;
        for earlier in equal {
            // Its command may have reported it and ended since the outbox was read.
            let is_reported = |slot: &Slot| slot.nonce == earlier.slot.nonce && slot.reported() == Some(true);
            if self.claim(&earlier.slot.records[0])? && !self.outbox.slots()?.iter().any(is_reported) {
                return Ok(Some(earlier));
            }
            running.get_or_insert(earlier.record.id);
        }
        let Some(id) = running else { return Ok(None) };
        Err(locks::in_progress(&format!("the same payment, {id}"))
            .hint(format!("`synod chain tx {id}` shows where it stands; for a second payment, add --again"))
            .details(serde_json::json!({"id": id.to_string()})))
    }

    /// Signs an intent with at most `gas_limit` gas, and submits it.
    fn carry_out(&self, intent: &Intent<'_>, gas_limit: u64) -> Outcome<Sent> {
        let (context, session, options) = (self.context, self.session, intent.options);
        let from = intent.signer.account();
        let fees = options.fees.decide(Some(&suggested(&session.node)?), gas_limit)?;
        let account = session.node.account(from.address).settle()?;
        demand_funds(session, &from, intent.value.saturating_add(fees.most()), &account)?;
        let key = open(context, intent.signer, &options.password)?;
        let draft = |nonce: u64| {
            let (to, data) = (intent.to.map(|account| account.address), intent.data.clone());
            draft::transaction(from.address, nonce, to, intent.value, data, &fees)
        };
        let approved =
            if session.network.testnet { None } else { Some(self.approve(intent, &account, draft)?) };
        interrupt::arm();
        let wallet = context.wallet()?;
        let _lock = locks::lock(&wallet, &session.network, from.address, &session.node, &context.output)?;
        let refused =
            Vec::from_iter(self.outbox.refused().slots()?.into_iter().flat_map(|slot| slot.records));
        let open = self.delivery().reconcile()?;
        let account = self.account(from.address, &open)?;
        let nonce = account.pending_nonce.max(open.next_nonce);
        // With the same nonce, only one of the two can run.
        let is_twin = |record: &&Record| {
            record.transaction.nonce != nonce && (intent.is_done_by(record) || intent.has_request_of(record))
        };
        let twins = Vec::from_iter(open.refused.iter().filter(is_twin).cloned());
        if options.again {
            // Nobody will learn the outcome of these, and the user has answered the question that they raise.
            let doubtful =
                open.unreported.iter().filter(|one| one.doubt.is_some() && intent.is_done_by(&one.record));
            self.outbox.remove(doubtful.flat_map(|one| &one.slot.records))?;
            let proven = session.node.proven_nonce(from.address);
            self.outbox.refused().remove(twins.iter().filter(|twin| twin.transaction.nonce < proven))?;
            // The user has asked for another one in the belief that the node's refusal was true.
            let has_run = |record: &Record| {
                record.transaction.nonce < proven
                    && refused.iter().any(|one| one.id == record.id)
                    && intent.is_done_by(record)
            };
            if let Some(sent) = self.take_over(open, has_run)? {
                return Ok(sent);
            }
        } else if let Some(sent) = self.take_over(open, |record| intent.is_done_by(record))? {
            return Ok(sent);
        } else if let Some(twin) = twins.first() {
            return Err(outcome_unknown(twin.id, Height(0))
                .at("the same payment was sent before")
                .hint("try again, or ask another node with --rpc; --again pays even if this one was made"));
        }
        demand_funds(session, &from, intent.value.saturating_add(fees.most()), &account)?;
        let transaction = draft(nonce);
        // Another payment may have taken the nonce while the user read.
        if approved.as_ref() != Some(&transaction) {
            self.show(intent, &transaction);
        }
        let record = self.record(transaction, &key, intent.purpose())?;
        self.claim(&record)?;
        self.delivery().submit(&record)?;
        Ok(Sent { slot: Slot { nonce, records: vec![record] }, resumed: false })
    }

    /// Waits until the account's nonce is proven.
    fn account(&self, address: Address, open: &Open) -> Outcome<AccountView> {
        let (node, begun) = (&self.session.node, Instant::now());
        loop {
            match nonces::account(node, address, |nonce| nonce < open.next_nonce, &open.refused) {
                Err(failure)
                    if failure.code() == "not_checked" && begun.elapsed() < self.delivery().timeout =>
                {
                    node.pause(Duration::from_millis(200))?;
                }
                account => return account.map_err(|failure| failure.at("nothing was sent")),
            }
        }
    }

    /// Shows the transaction and asks for confirmation. The account is not locked meanwhile, so the nonce may change.
    fn approve(
        &self,
        intent: &Intent<'_>,
        account: &AccountView,
        draft: impl Fn(u64) -> Unsigned,
    ) -> Outcome<Unsigned> {
        let context = self.context;
        let promised = self.outbox.slots()?.last().map_or(0, |slot| slot.nonce.saturating_add(1));
        let transaction = draft(account.pending_nonce.max(promised));
        self.show(intent, &transaction);
        context.confirm(intent.question, intent.options.is_confirmed(context))?;
        Ok(transaction)
    }

    fn show(&self, intent: &Intent<'_>, transaction: &Unsigned) {
        self.context.output.note(Draft {
            network: &self.session.network,
            from: &intent.signer.account(),
            to: intent.to,
            action: intent.action,
            transaction,
        });
    }
}

impl Intent<'_> {
    fn is_done_by(&self, record: &Record) -> bool {
        record.does(self.to.map(|account| account.address), self.value, self.data)
    }

    fn has_request_of(&self, record: &Record) -> bool {
        record.purpose.as_ref().is_some_and(|purpose| Some(&*purpose.request) == self.request)
    }

    fn purpose(&self) -> Option<Purpose> {
        Some(Purpose { request: self.request?.to_owned(), action: self.action?.to_owned() })
    }
}

/// Checks the balance before anything is signed; the node would refuse the transaction only afterwards.
pub(super) fn demand_funds(
    session: &Session,
    from: &Account,
    needed: U256,
    held: &AccountView,
) -> Outcome<()> {
    if held.balance >= needed {
        return Ok(());
    }
    let Checked { value: held, check } = &session.node.checked_account(from.address, false)?;
    if held.balance >= needed {
        return Ok(());
    }
    let (name, has, immature) = (from.short(), format_syn(held.balance), held.immature);
    let message =
        format!("{name} can spend {has} SYN, but this needs {} SYN with the fee", format_syn(needed));
    let failure = lack_of_funds(message, check)
        .details(serde_json::json!({"balance": held.balance.to_string(), "needed": needed.to_string()}));
    Err(match (Maturity::ask(session, held)?, session.network.testnet) {
        (Some(maturity), _) => {
            failure.hint(format!("another {} SYN are mining rewards, which {maturity}", format_syn(immature)))
        }
        (None, true) => {
            failure.hint(format!("get money from dev0: synod wallet send --from dev0 --to {name} 100"))
        }
        (None, false) => failure,
    })
}

/// The failure for a balance that is too low, marked if that balance is not proven.
pub(super) fn lack_of_funds(message: String, check: &Check) -> Failure {
    let failure = Failure::new(Exit::Refused, "insufficient_funds", message);
    if let Check::Unproven(reason) = check { failure.at(&format!("not checked ({reason})")) } else { failure }
}

//! The steps that all commands which sign and send share, so that a transaction is sent only once.
//!
//! The order of the steps keeps money safe: look for the same transaction in flight; open the key; show the
//! transaction and ask for confirmation; lock the account; bring the outbox up to date and look again; sign; write to
//! disk; submit; unlock the account; wait.

use clap::Args;
use synod_api::types::AccountView;
use synod_types::amount::format_syn;
use synod_types::{Bytes, U256};

use super::payment::{Payment, WaitOptions, open};
use crate::client::{Settle, interrupt};
use crate::failure::{Exit, Failure, Outcome};
use crate::wallet::accounts;
use crate::wallet::delivery::Open;
use crate::wallet::draft::{self, Draft, Unsigned};
use crate::wallet::fees::{FeeOptions, Fees};
use crate::wallet::names::{Account, Signer};
use crate::wallet::outbox::Slot;
use crate::wallet::password::PasswordSource;

/// The flags of every command that signs and sends.
#[derive(Debug, Clone, Args)]
pub(crate) struct SendOptions {
    /// Send a second transaction even if the same one is still pending
    #[arg(long)]
    again: bool,
    /// Do not ask for confirmation; test networks never ask
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    pub(crate) waiting: WaitOptions,
    #[command(flatten)]
    pub(crate) fees: FeeOptions,
    #[command(flatten)]
    password: PasswordSource,
}

impl SendOptions {
    /// The defaults, for a command that pays from a funded account of a test network.
    pub(crate) fn of_testnet(waiting: WaitOptions) -> Self {
        let (fees, password) = (FeeOptions::default(), PasswordSource::from_file(None));
        Self { again: false, yes: true, waiting, fees, password }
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
    /// The question to confirm on networks with real money.
    pub(crate) question: &'a str,
    /// The flags.
    pub(crate) options: &'a SendOptions,
}

/// The result of [`Payment::carry_out`].
pub(crate) enum Sent {
    /// A new transaction was submitted.
    Fresh(Slot),
    /// Another process has just sent the same one.
    Resumed(Slot),
}

impl Payment<'_> {
    /// Finds the same transaction if it is still pending. This comes before any question for a password.
    ///
    /// # Errors
    /// As [`crate::wallet::delivery::Delivery::reconcile`].
    pub(crate) fn under_way(&self, intent: &Intent<'_>) -> Outcome<Option<Slot>> {
        if intent.options.again || self.outbox.slots()?.is_empty() {
            return Ok(None);
        }
        interrupt::arm();
        let from = intent.signer.account().address;
        let (wallet, session) = (self.context.wallet()?, self.session);
        let _lock = accounts::lock(&wallet, &session.network, from, &session.node, &self.context.output)?;
        Ok(intent.same(self.delivery().reconcile()?))
    }

    /// Signs an intent with at most `gas_limit` gas, and submits it.
    ///
    /// # Errors
    /// When nothing was sent; or the failure says that something may have been sent.
    pub(crate) fn carry_out(&self, intent: &Intent<'_>, gas_limit: u64) -> Outcome<Sent> {
        let (context, session, options) = (self.context, self.session, intent.options);
        let from = intent.signer.account();
        let key = open(context, intent.signer, &options.password)?;
        let fees = options.fees.decide(Some(&session.node.fees().settle()?), gas_limit)?;
        let draft = |nonce: u64| {
            let (to, data) = (intent.to.map(|account| account.address), intent.data.clone());
            draft::transaction(from.address, nonce, to, intent.value, data, &fees)
        };
        let approved = if session.network.testnet { None } else { Some(self.approve(intent, &fees, draft)?) };
        interrupt::arm();
        let wallet = context.wallet()?;
        let _lock = accounts::lock(&wallet, &session.network, from.address, &session.node, &context.output)?;
        let mut open = self.delivery().reconcile()?;
        let account = session.node.account(from.address).settle()?;
        let nonce = account.pending_nonce.max(open.next_nonce);
        if !options.again
            && let Some(slot) = intent.same(std::mem::take(&mut open))
        {
            return Ok(Sent::Resumed(slot));
        }
        demand_funds(&from, intent.value, &fees, &account, session.network.testnet)?;
        let transaction = draft(nonce);
        // Another payment may have taken the nonce while the user read.
        if approved.as_ref() != Some(&transaction) {
            self.show(intent, &transaction);
        }
        let record = self.record(transaction, &key)?;
        self.delivery().submit(&record)?;
        Ok(Sent::Fresh(Slot { nonce, records: vec![record] }))
    }

    /// Shows the transaction and asks for confirmation. The account is not locked meanwhile, so the nonce may change.
    fn approve(
        &self,
        intent: &Intent<'_>,
        fees: &Fees,
        draft: impl Fn(u64) -> Unsigned,
    ) -> Outcome<Unsigned> {
        let (context, session, from) = (self.context, self.session, intent.signer.account());
        let account = session.node.account(from.address).settle()?;
        demand_funds(&from, intent.value, fees, &account, session.network.testnet)?;
        let promised = self.outbox.slots()?.last().map_or(0, |slot| slot.nonce.saturating_add(1));
        let transaction = draft(account.pending_nonce.max(promised));
        self.show(intent, &transaction);
        context.confirm(intent.question, intent.options.yes || context.output.is_json())?;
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
    fn same(&self, open: Open) -> Option<Slot> {
        let to = self.to.map(|account| account.address);
        open.pending.into_iter().find(|slot| slot.latest().does(to, self.value, self.data))
    }
}

/// Checks the balance before anything is signed; the node would refuse the transaction only afterwards.
fn demand_funds(from: &Account, amount: U256, fees: &Fees, held: &AccountView, testnet: bool) -> Outcome<()> {
    let needed = amount.saturating_add(fees.most());
    if held.balance >= needed {
        return Ok(());
    }
    let (name, has, immature) = (from.short(), format_syn(held.balance), held.immature);
    let message =
        format!("{name} can spend {has} SYN, but this needs {} SYN with the fee", format_syn(needed));
    let failure = Failure::new(Exit::Refused, "insufficient_funds", message)
        .details(serde_json::json!({"balance": held.balance.to_string(), "needed": needed.to_string()}));
    Err(match (immature.is_zero(), testnet) {
        (false, _) => failure.hint(format!(
            "another {} SYN are mining rewards that cannot be spent yet",
            format_syn(immature)
        )),
        (true, true) => {
            failure.hint(format!("get money from dev0: synod wallet send --from dev0 --to {name} 100"))
        }
        (true, false) => failure,
    })
}

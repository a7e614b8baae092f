//! `synod wallet resume` finishes one listed payment or a run, without its original command or file.

use clap::Args;
use synod_api::types::CallRequest;
use synod_client::failure::Outcome;
use synod_types::TransactionId;
use synod_types::address::format_address;
use synod_wallet::names::book::{Book, Entry};
use synod_wallet::payments::name::parse_name;
use synod_wallet::payments::record::Call;
use synod_wallet::payments::store::Store;
use synod_wallet::payments::unresolved::not_found_error;

use super::pay::{ListFlags, resume_run};
use super::payment_id::PaymentId;
use super::runs::payer_of_run;
use super::source::Source;
use super::sweep::Sweep;
use crate::context::{Context, Session};
use crate::paying::dry_run::{payment_gas_limit, token_transfer_gas_limit};
use crate::paying::hints::Rerun;
use crate::paying::intent::{Intent, SendOptions, transferred_token};
use crate::recipient::RecipientFlag;

/// Finish a payment that `wallet payments` lists, or the rows of a run
///
/// Shows the receipt if the payment was made, waits if it is pending, and pays if it is still owed. The payment
/// keeps its reference, or its run and row, and is never made twice.
#[derive(Debug, Args)]
#[command(
    override_usage = "synod wallet resume [OPTIONS] <ID>\n       synod wallet resume [OPTIONS] --run <NAME>",
    after_help = "Examples:\n  synod wallet resume 0xd5405721e9dba7f3b51da6ea30155cdf8bcdb611e3b72702da7bba4d4ce114a8\n  synod wallet resume --run 2026-04"
)]
pub(crate) struct Resume {
    /// Id of the payment, as shown by `synod wallet payments`, or its first digits
    #[arg(value_parser = PaymentId::parse, required = true)]
    id: Option<PaymentId>,
    /// Pay the owed rows of this run's latest file
    #[arg(long, value_name = "NAME", value_parser = parse_name, conflicts_with = "id")]
    run: Option<String>,
    /// Account that pays the run, if several accounts have a run with that name
    #[arg(long, value_name = "ACCOUNT", requires = "run")]
    from: Option<String>,
    /// Send even if the payment fails in a simulation
    #[arg(long)]
    force: bool,
    /// Pay the reference or the row with this id although it was cancelled
    #[arg(long, conflicts_with = "run")]
    reopen: bool,
    #[command(flatten)]
    options: SendOptions,
}

/// A command that finishes one listed payment.
pub(super) struct Resumption<'a> {
    pub(super) id: TransactionId,
    pub(super) force: bool,
    pub(super) reopens: bool,
    /// True if a pending payment is signed again with a higher fee.
    pub(super) raises_fee: bool,
    pub(super) options: &'a SendOptions,
}

impl Resume {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let session = context.session()?;
        let Self { force, reopen, ref options, .. } = self;
        if let Some(id) = &self.id {
            let id = id.resolve_full_id(context, &session)?;
            return Resumption { id, force, reopens: reopen, raises_fee: false, options }
                .run(context, &session);
        }
        let run = self.run.as_deref().unwrap_or_default();
        let sender = payer_of_run(context, &session, self.from.as_deref(), run)?;
        // The user accepted the recipients with the file.
        let recipient_flag = RecipientFlag { allow_unsafe_recipient: true };
        resume_run(
            context,
            &session,
            sender,
            run,
            ListFlags { dry_run: false, force, reopen, recipient_flag, options },
        )
    }
}

impl Resumption<'_> {
    pub(super) fn run(&self, context: &Context, session: &Session) -> Outcome<()> {
        let id = self.id;
        let found = Store::find_payment(&context.wallet_directory()?, &session.network, id)?;
        let (sender, store) = found.ok_or_else(|| {
            not_found_error(id).hint("`synod wallet payments` lists what is still owed, with the current ids")
        })?;
        let journal = store.journal();
        let record = journal.record(journal.locate_current(id).expect("the journal has the payment"));
        let call = &record.call;
        let Call { to, value, data } = call.clone();
        let recipient = to.map(|to| session.names.account(&format_address(&to))).transpose()?;
        let mut action = None;
        if let Some(transfer) = call.transfer().filter(|transfer| transfer.token.is_some()) {
            action = Some(format!("pay {}", Source::Node(session).describe_transfer(transfer)?));
        }
        let token = transferred_token(session, call);
        let intent = Intent {
            signer: &session.names.signer(&format_address(&sender))?,
            to: recipient.as_ref(),
            value,
            data: &data,
            action: action.as_deref(),
            token: token.as_ref(),
            request: None,
            fees: None,
            question: "Make this payment?",
            options: self.options,
        };
        let mut payment = self.options.prepare_payment(context, session, sender)?;
        payment.rerun = if self.raises_fee { Rerun::Bumps } else { Rerun::ResumesById };
        payment.listed_id = Some(id);
        payment.is_listed_name = record.origin.is_some();
        payment.settings.reopens = self.reopens;
        payment.settings.replaces_pending = self.raises_fee;
        // The user accepted the recipient when the payment was first signed.
        payment.recipient_flag.allow_unsafe_recipient = true;
        let fees = &self.options.fees;
        if let (true, Some(recipient)) = (record.sends_all_coins() && !self.raises_fee, &recipient) {
            // Whatever has used the payment's nonce has cost a fee, so the account may lack the recorded amount.
            let sweep = Sweep { signer: intent.signer, to: recipient, options: self.options, limit: value };
            let gas_for = |amount| payment_gas_limit(&payment, sender, recipient, amount, fees, self.force);
            return payment.wait_and_report(&mut sweep.send_or_resume(&payment, gas_for)?);
        }
        let mut sent = payment.submit_or_resume(&intent, || match &recipient {
            Some(recipient) if data.is_empty() => {
                payment_gas_limit(&payment, sender, recipient, value, fees, self.force)
            }
            _ => {
                let request = CallRequest {
                    from: Some(sender),
                    to,
                    value,
                    data: data.clone(),
                    ..CallRequest::default()
                };
                token_transfer_gas_limit(&payment, request, fees, self.force)
            }
        })?;
        if to.is_none() {
            let address = sender.create(sent.key.nonce);
            context.output.note(format_args!("the contract's address is {}", format_address(&address)));
            if let Some(earlier) = journal.find(id).filter(|earlier| earlier.nonce != sent.key.nonce) {
                let ids: Vec<_> = journal
                    .slot_of(earlier)
                    .attempts_of(earlier.index)
                    .map(|attempt| Some(attempt.id.to_string()))
                    .collect();
                // The address follows from the nonce, so a name from the first attempt must move.
                let mut book = Book::open(&context.home()?, &session.network)?;
                if let Some(entry) =
                    book.entries().iter().find(|entry| ids.contains(&entry.transaction)).cloned()
                {
                    book.remove(&entry.name)?;
                    book.insert(Entry { address, transaction: Some(sent.id().to_string()), ..entry })?;
                }
            }
        }
        payment.wait_and_report(&mut sent)
    }
}

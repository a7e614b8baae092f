//! `synod wallet send`: makes a payment.

use clap::Args;
use synod_api::types::CallRequest;
use synod_types::Bytes;

use super::intent::{Intent, SendOptions};
use super::payment::{Order, Payment};
use super::trial::{Trial, creation, no_code, runs_code, unless_forced};
use crate::context::Context;
use crate::contract::book::Book;
use crate::failure::Outcome;
use crate::wallet::draft::both;
use crate::wallet::fees::TRANSFER_GAS;
use crate::wallet::names::Account;

/// Send money
///
/// Signs the payment on this machine, writes it to disk, submits it and waits. If an earlier command for the same
/// payment timed out or was interrupted, this one resumes it instead of paying twice; --again makes a second payment.
///
/// A payment to a contract runs the contract's code. So it is tried out first, and if it would fail, the command
/// stops with the contract's reason.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet send --from dev0 --to alice 12.5\n  synod wallet send --from alice --to 0x305498f8e08BC65DBacb4514475E01AFbE03f575 3gwei --wait final"
)]
pub(crate) struct Send {
    #[command(flatten)]
    order: Order,
    /// Send even if the contract refuses the money in a trial on the present state
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    options: SendOptions,
}

impl Send {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let session = context.session()?;
        let signer = session.names.signer(&self.order.from)?;
        let (from, to) = (signer.account(), session.names.account(&self.order.to)?);
        let payment = self.options.payment(context, &session, from.address)?;
        let question = format!("Pay {} to {}?", both(self.order.amount), to.short());
        let intent = Intent {
            signer: &signer,
            to: Some(&to),
            value: self.order.amount,
            data: &Bytes::new(),
            action: None,
            request: None,
            question: &question,
            options: &self.options,
        };
        let sent = payment.make(&intent, || self.gas(&payment, &from, &to))?;
        payment.finish(sent).map(drop)
    }

    /// The payment's gas limit. A contract runs its code on receipt, so it needs more than a plain account.
    fn gas(&self, payment: &Payment<'_>, from: &Account, to: &Account) -> Outcome<u64> {
        let (context, session) = (payment.context, payment.session);
        let is_contract = runs_code(session, to.address)?;
        // A damaged file in the contracts' address book must not stop payments.
        let book = Book::open(&context.home()?, &session.network).unwrap_or_default();
        if !is_contract {
            if book.at(to.address).is_some() {
                // Nobody can get the money back. Only test money may go there, once it is certain that no code will come.
                let is_created = creation(session, to, &book).is_some_and(|(_, is_included)| is_included);
                match self.force || is_created && session.network.testnet {
                    true => context.output.warning(no_code(session, to, &book)),
                    false => return Err(unless_forced(no_code(session, to, &book))),
                }
            }
            return Ok(TRANSFER_GAS);
        }
        let abi = book.at(to.address).and_then(|entry| entry.abi.as_ref());
        let request = CallRequest {
            from: Some(from.address),
            to: Some(to.address),
            value: self.order.amount,
            ..CallRequest::default()
        };
        Trial { context, session, book: &book, abi, force: self.force }.gas(request, &self.options.fees)
    }
}

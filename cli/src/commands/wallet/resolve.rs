//! `synod wallet resolve` records the user's decision about a payment whose outcome the wallet cannot
//! determine.

use std::fmt;

use clap::{ArgGroup, Args};
use serde::Serialize;
use synod_types::TransactionId;
use synod_wallet::Decision;

use super::payment::parse_id;
use crate::context::Context;
use crate::failure::Outcome;
use crate::wallet::payments::payer::Payer;
use crate::wallet::payments::store::Store;
use crate::wallet::payments::unresolved::not_found;

/// Record whether an ambiguous payment was made
///
/// If an equal transaction from another machine or tool has used a payment's nonce, the wallet cannot tell
/// whether it was a fee bump or a separate payment. The outcome is also unknown if all nodes have pruned the
/// block. This command records your decision and sends nothing.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("decision").required(true),
    after_help = "Example:\n  synod wallet resolve 0xd5405721e9dba7f3b51da6ea30155cdf8bcdb611e3b72702da7bba4d4ce114a8 --paid"
)]
pub(crate) struct Resolve {
    /// Transaction id of the payment, as shown by `synod wallet payments`
    #[arg(value_parser = parse_id)]
    id: TransactionId,
    /// Mark the payment as made, for example because the other transaction was a fee bump
    #[arg(long, group = "decision")]
    paid: bool,
    /// Mark the payment as still owed, because the other transaction was a separate payment
    #[arg(long, group = "decision")]
    not_paid: bool,
}

#[derive(Serialize)]
struct Resolved {
    id: String,
    paid: bool,
    /// The id of the transaction that used the payment's nonce, if a node has it.
    other: Option<String>,
}

impl Resolve {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        const LIST_THEM: &str =
            "`synod wallet payments` lists the unresolved payments, and what to do about each";
        let session = context.session()?;
        let wallet = context.wallet()?;
        let sender = match Store::find(&wallet, &session.network, |journal| journal.find(self.id).is_some())?
        {
            Some((sender, _)) => Some(sender),
            // The user may have passed the id of the competing transaction instead.
            None => session.node.checked_transaction(self.id)?.value.transaction.map(|other| other.sender),
        };
        let accounts = Store::accounts(&wallet, &session.network)?;
        let sender = sender
            .filter(|sender| accounts.contains(sender))
            .ok_or_else(|| not_found(self.id).hint(LIST_THEM))?;
        let decision = if self.not_paid { Decision::NotPaid } else { Decision::Paid };
        let resolved = Payer::open(&session, &wallet, sender, &context.output)?.resolve(self.id, decision);
        let payment = resolved.map_err(|failure| {
            if failure.next_step().is_none() { failure.hint(LIST_THEM) } else { failure }
        })?;
        context.output.result(&Resolved {
            id: payment.id.to_string(),
            paid: self.paid,
            other: payment.other.map(|id| id.to_string()),
        });
        Ok(())
    }
}

impl fmt::Display for Resolved {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (outcome, next) = match &self.other {
            _ if !self.paid => ("not made".to_owned(), "repeat the original command to pay"),
            Some(other) => (
                format!("made by {other}"),
                "repeat the original command, without --again, to finish it and see the receipt",
            ),
            None => ("made".to_owned(), "repeat the original command, without --again, to finish it"),
        };
        write!(formatter, "✓ the payment counts as {outcome}\n  next     {next}")
    }
}

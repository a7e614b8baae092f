//! `synod wallet salvage` repairs a damaged or outdated payment journal from the chain.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_wallet::payments::payer::{Payer, Salvaged};
use synod_wallet::payments::unresolved::PaymentState;

use crate::context::Context;
use crate::node_flags::with_node_flags;
use crate::output::count;
use crate::paying::hints::failure_with_hint;

/// Repair a payment journal that is damaged, missing, or restored from a backup
///
/// Keeps a copy of the damaged file, and fetches the account's transactions that the intact records do not
/// explain. A later request that equals one of them, even a plain `send`, stops until you decide whether it is the same
/// payment. References and runs fetch these transactions by themselves. Nothing is sent.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod wallet salvage --from alice")]
pub(crate) struct Salvage {
    /// Account whose journal to repair
    #[arg(long, value_name = "ACCOUNT")]
    from: String,
    /// Allow new names even if no node shows some transactions; repeating one of those then pays twice
    #[arg(long)]
    accept_risk: bool,
    /// Dismiss the transactions so far for good; repeating an old command then pays twice
    #[arg(long)]
    finish: bool,
}

#[derive(Serialize)]
struct Report {
    /// The path of the damaged file's copy.
    original: Option<String>,
    fetched: usize,
    missing: u64,
    /// The number of payments that already wait for a decision.
    #[serde(skip)]
    undecided: usize,
    /// True if new requests are compared with salvaged transactions.
    #[serde(skip)]
    compares: bool,
    #[serde(skip)]
    is_finished: bool,
}

impl Salvage {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let session = context.session()?;
        let sender = session.names.account(&self.from)?.address;
        let progress = context.output.progress("comparing the journal with the chain");
        let (mut payer, salvaged) =
            Payer::salvage(&session, &context.wallet_directory()?, sender, &context.output)
                .map_err(failure_with_hint)?;
        drop(progress);
        if self.accept_risk {
            payer.accept_missing_payments(&salvaged)?;
        }
        // A node that has all blocks may still show the missing transactions, which the user has not seen.
        let is_finished = self.finish && (!salvaged.is_incomplete || self.accept_risk);
        if is_finished {
            payer.dismiss_salvaged_payments(&salvaged)?;
        }
        let Salvaged { original, fetched, missing, is_incomplete, .. } = salvaged;
        let undecided =
            payer.unresolved().iter().filter(|payment| payment.state == PaymentState::Ambiguous).count();
        let original = original.map(|path| path.display().to_string());
        let compares = payer.journal().compares_salvaged();
        let report = Report { original, fetched, missing, undecided, compares, is_finished };
        context.output.result_ignoring_closed_pipe(&report)?;
        if !is_incomplete || self.accept_risk {
            return Ok(());
        }
        let message = format!(
            "no node shows {} of the account, so every reference or row that the journal does not know will \
             stop",
            count(missing, "transaction")
        );
        Err(Failure::new(Exit::Indeterminate, codes::JOURNAL_INCOMPLETE, message).hint(
            "repeat the command with --rpc and a node that has all blocks; if there is none, check your \
             books, and add --accept-risk",
        ))
    }
}

impl fmt::Display for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            formatter,
            "✓ the journal is readable, and has gained {}",
            count(self.fetched as u64, "transaction")
        )?;
        if let Some(original) = &self.original {
            writeln!(formatter, "  original {original}")?;
        }
        if self.missing > 0 {
            writeln!(formatter, "  missing  {}", count(self.missing, "transaction"))?;
        }
        if self.is_finished {
            writeln!(formatter, "  new requests are no longer compared with the fetched transactions")?;
            writeln!(formatter, "  repeating a command that has sent one of them now pays twice")?;
        } else if self.compares {
            writeln!(
                formatter,
                "  next     repeat any unfinished command; it stops if it may have paid already"
            )?;
        }
        if self.undecided > 0 {
            let listing = with_node_flags("synod wallet payments");
            writeln!(
                formatter,
                "  decide   {}, as `{listing}` shows",
                count(self.undecided as u64, "payment")
            )?;
        }
        Ok(())
    }
}

//! `synod wallet reconcile` brings the wallet's records into line with a network that was rolled back.

use clap::Args;

use super::hints::explain;
use super::payments::{Listing, Row};
use super::runs::senders;
use crate::context::Context;
use crate::failure::{Failure, Outcome};
use crate::output::count;
use crate::wallet::network::{Pin, proven_folder};
use crate::wallet::payments::payer::Payer;

/// Accept that the network was rolled back, and list the lost payments
///
/// Discards the stored proofs, and every receipt that the chain no longer has. The lost payments are owed again,
/// and keep their nonces. Nothing is sent. Use this command only after the network's operators have confirmed the
/// rollback, and with a node that is up to date.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod wallet reconcile")]
pub(crate) struct Reconcile {
    /// Reconcile only this account [default: all accounts]
    #[arg(long, value_name = "ACCOUNT")]
    from: Option<String>,
    /// Do not ask for confirmation (implied on test networks)
    #[arg(long, short)]
    yes: bool,
}

impl Reconcile {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let wallet = context.wallet()?;
        if let Some(network) = Pin::new(&wallet).read()? {
            let question = format!("Have the operators rolled back {}?", network.title());
            context.confirm(&question, self.yes || network.testnet || context.output.is_json())?;
            // The stored committees and nonces may come from lost blocks, and would refute honest nodes.
            let proofs = proven_folder(&context.home()?, network.genesis_hash);
            if proofs.exists() {
                std::fs::remove_dir_all(&proofs).map_err(|error| Failure::file(&proofs, &error))?;
            }
        }
        let session = context.session()?;
        let mut payments = Vec::new();
        for sender in senders(context, &session, self.from.as_deref())? {
            let lost =
                Payer::open(&session, &wallet, sender, &context.output)?.reconcile().map_err(explain)?;
            payments.extend(Row::all(&session, sender, &lost)?);
        }
        if let Some(lag) = session.lag() {
            session.node.warn(lag);
        }
        let lost = count(payments.len() as u64, "lost payment");
        context.output.note(format_args!("✓ the wallet's records now match the chain, with {lost}"));
        if !payments.is_empty() || context.output.is_json() {
            context.output.result(&Listing { payments, warnings: session.node.take_warnings() });
        }
        Ok(())
    }
}

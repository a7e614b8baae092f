//! `synod wallet reconcile` brings the wallet's records into line with a network that was rolled back.

use std::time::Duration;

use clap::Args;
use synod_client::failure::{Failure, Outcome};
use synod_wallet::home::network::{Network, Pin, proven_folder};
use synod_wallet::payments::payer::Payer;
use synod_wallet::session::demand_no_lag;

use super::payments::{Listing, Row};
use super::source::Source;
use crate::context::Context;
use crate::output::count;
use crate::paying::hints::failure_with_hint;

const STATUS_TIMEOUT: Duration = Duration::from_secs(5);

/// Accept that the network was rolled back, and list the lost payments
///
/// Discards the stored proofs, and every receipt that the chain no longer has. The lost payments are owed again,
/// and keep their nonces. Nothing is sent. Use this command only after the network's operators have confirmed the
/// rollback. A node that is known to be cut off or behind is refused.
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
        let wallet = context.wallet_directory()?;
        if let Some(network) = Pin::new(&wallet).read()? {
            require_up_to_date_node(context, &network)?;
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
        for sender in Source::Node(&session).senders(context, self.from.as_deref())? {
            let lost = Payer::open(&session, &wallet, sender, &context.output)?
                .discard_missing_receipts()
                .map_err(failure_with_hint)?;
            payments.extend(Row::all(Source::Node(&session), sender, &lost)?);
        }
        let lost = count(payments.len() as u64, "lost payment");
        context.output.note(format_args!("✓ the wallet's records now match the chain, with {lost}"));
        if !payments.is_empty() || context.output.is_json() {
            context.output.result(&Listing {
                payments,
                unchecked: false,
                warnings: session.node.take_warnings(),
            });
        }
        Ok(())
    }
}

/// Fails if the most advanced node is known to lag. This needs no session, which the stored proofs could prevent.
fn require_up_to_date_node(context: &Context, network: &Network) -> Outcome<()> {
    let first = context.responding_node()?;
    let mut nodes = vec![(first.node, first.status)];
    for node in context.nodes_from_rpc_option()? {
        if let Ok(status) = node.status_within(STATUS_TIMEOUT) {
            nodes.push((node, status));
        }
    }
    nodes.retain(|(_, status)| status.genesis_hash == network.genesis_hash);
    // Without a node of the wallet's network, opening the session reports the problem.
    let newest = nodes.iter().max_by_key(|(_, status)| status.head.height);
    newest.map_or(Ok(()), |(node, status)| {
        demand_no_lag(node, status).map_err(|failure| failure.with_location("nothing was changed"))
    })
}

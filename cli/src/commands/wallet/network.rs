//! `synod wallet network` shows or changes the network to which the wallet is pinned.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::B256;
use synod_wallet::home::network::{Network, Pin, root_of_trust};
use synod_wallet::payments::payer::Payer;
use synod_wallet::payments::store::Store;

use super::source::Source;
use crate::client::checks::Checking;
use crate::client::local_node::LocalNode;
use crate::context::Context;
use crate::node_flags::with_node_flags;

/// Show or change the network that this wallet signs for
///
/// The wallet is pinned to the first network that it connects to. To switch to another network, pass its
/// genesis hash to --accept. If you give only the first eight digits, the command shows the node's whole hash and asks
/// for confirmation, because a dishonest node can forge eight digits.
///
/// If a new network has carried over the state of an earlier one, --link keeps the earlier references and runs
/// from being paid again.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet network\n  synod wallet network --accept 8f52c1d0\n  synod wallet network --link 32439cfa"
)]
pub(crate) struct PinnedNetwork {
    /// Switch to the connected node's network, which must have this genesis hash, or one that begins with these digits
    #[arg(long, value_name = "HASH", value_parser = parse_genesis_digits)]
    accept: Option<String>,
    /// Accept a shortened hash without asking
    #[arg(long, short)]
    yes: bool,
    /// Adopt the payment records of the earlier network whose genesis hash begins with these eight digits
    #[arg(long, value_name = "GENESIS", value_parser = parse_short_hash, conflicts_with = "separate")]
    link: Option<String>,
    /// Declare that the references and runs of this other network are unrelated to the current one
    #[arg(long, value_name = "GENESIS", value_parser = parse_short_hash)]
    separate: Option<String>,
}

fn parse_short_hash(text: &str) -> Result<String, String> {
    Ok(parse_genesis_digits(text)?[..8].to_owned())
}

/// Returns the lower-case hex digits of a genesis hash, or of its start.
fn parse_genesis_digits(text: &str) -> Result<String, String> {
    let digits = text.trim().trim_start_matches("0x").to_ascii_lowercase();
    if (8..=64).contains(&digits.len()) && digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return Ok(digits);
    }
    Err("give the 64 hex digits of the genesis hash, or at least the first eight".to_owned())
}

#[derive(Debug, Serialize)]
struct NetworkReport {
    network: Option<Network>,
}

impl PinnedNetwork {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let pin = Pin::new(&context.wallet_directory()?);
        if let Some(digits) = &self.accept {
            let hash = digits.parse().or_else(|_| self.complete_hash(context, digits))?;
            let mut node = match LocalNode::of(hash).and_then(LocalNode::running_url) {
                Some(url) if context.nodes_from_rpc_option()?.is_empty() => {
                    context.nested_for_node(url).node()?
                }
                _ => context.node()?,
            };
            let with_advice = |failure: Failure| match LocalNode::of(hash) {
                Some(recorded) => failure.hint(recorded.unreachable_hint()),
                None => failure,
            };
            let mut status =
                node.status().map_err(Failure::from).map_err(|failure| match failure.exit() {
                    Exit::Unreachable => with_advice(failure),
                    _ => failure,
                })?;
            if status.genesis_hash == hash && context.checking != Checking::Off {
                // Take the chain id and the test network flag from the verified genesis, not from the node's
                // status.
                node.enable_verification(root_of_trust(&context.home()?, hash), &mut status)?;
                node.require_genesis_if_verifying()?;
            }
            let network = Network::from(&status);
            if network.genesis_hash != hash {
                return Err(with_advice(wrong_network_failure(&network)));
            }
            pin.write(&network)?;
        }
        if let Some(earlier) = self.link.as_ref().or(self.separate.as_ref()) {
            self.link_or_separate_records(context, earlier)?;
        }
        context.output.result(&NetworkReport { network: pin.read()? });
        Ok(())
    }

    /// Returns the node's genesis hash, if it begins with `digits` and the user confirms it.
    fn complete_hash(&self, context: &Context, digits: &str) -> Outcome<B256> {
        let network = Network::from(&context.node()?.status()?);
        let hash = network.genesis_hash;
        if !hash.to_string().starts_with(&format!("0x{digits}")) {
            return Err(wrong_network_failure(&network)
                .hint("check the digits, or name a node of that network with --rpc"));
        }
        context
            .output
            .note(format_args!("the node belongs to {}, whose genesis hash is {hash}", network.title()));
        context.confirm("Is that the network that this wallet should sign for?", self.yes)?;
        Ok(hash)
    }

    /// Links or separates the records of every account on the `earlier` network.
    fn link_or_separate_records(&self, context: &Context, earlier: &str) -> Outcome<()> {
        let session = context.session()?;
        let wallet = context.wallet_directory()?;
        let accounts = Store::accounts_on(&wallet, earlier)?;
        if accounts.is_empty() || earlier == session.network.short_genesis_hash() {
            return Err(Failure::usage(
                codes::UNKNOWN_NETWORK,
                format!("{earlier} is not another network on which this wallet has paid"),
            )
            .hint(format!(
                "the directories in {} are named after the networks",
                wallet.join("payments").display()
            )));
        }
        for sender in accounts {
            let mut payer = Payer::open(&session, &wallet, sender, &context.output)?;
            let outcome = if self.link.is_none() {
                payer.mark_network_unrelated(earlier)?;
                "separated; its earlier names will pay again"
            } else if payer.link_network(earlier)? {
                "linked; `synod wallet payments` lists what is unpaid or unknown"
            } else {
                "not linked, because this network's genesis contains none of its payments"
            };
            context.output.note(format_args!(
                "{}: {}",
                Source::Node(&session).name_or_address(sender)?,
                with_node_flags(outcome)
            ));
        }
        Ok(())
    }
}

fn wrong_network_failure(network: &Network) -> Failure {
    let message =
        format!("the node belongs to {}, whose genesis hash is {}", network.title(), network.genesis_hash);
    Failure::new(Exit::Verification, codes::WRONG_NETWORK, message)
}

impl fmt::Display for NetworkReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.network {
            Some(network) => write!(formatter, "{}\n  genesis  {}", network.title(), network.genesis_hash),
            None => formatter.write_str(
                "no network yet; the wallet will use the network of the first node that it connects \
                     to",
            ),
        }
    }
}

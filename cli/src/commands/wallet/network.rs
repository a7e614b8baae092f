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
/// genesis hash to --accept.
///
/// If a new network has carried over the state of an earlier one, --link keeps the earlier references and runs
/// from being paid again.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet network\n  synod wallet network --accept 0x8f52…\n  synod wallet network --link 32439cfa"
)]
pub(crate) struct PinnedNetwork {
    /// Switch to the connected node's network, which must have this genesis hash
    #[arg(long, value_name = "HASH", value_parser = parse_genesis_hash)]
    accept: Option<B256>,
    /// Adopt the payment records of the earlier network whose genesis hash begins with these eight digits
    #[arg(long, value_name = "GENESIS", value_parser = parse_short_hash, conflicts_with = "separate")]
    link: Option<String>,
    /// Declare that the references and runs of this other network are unrelated to the current one
    #[arg(long, value_name = "GENESIS", value_parser = parse_short_hash)]
    separate: Option<String>,
}

fn parse_short_hash(text: &str) -> Result<String, String> {
    let digits = text.trim().trim_start_matches("0x").to_ascii_lowercase();
    let is_hex = digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    let short = if is_hex { digits.get(..8) } else { None };
    short
        .map(str::to_owned)
        .ok_or_else(|| "give at least the first eight hex digits of the genesis hash".to_owned())
}

fn parse_genesis_hash(text: &str) -> Result<B256, String> {
    let digits = text.strip_prefix("0x").filter(|digits| digits.len() == 64);
    digits
        .and_then(|_| text.parse().ok())
        .ok_or_else(|| "a genesis hash must be 0x followed by 64 hex digits".to_owned())
}

#[derive(Debug, Serialize)]
struct NetworkReport {
    network: Option<Network>,
}

impl PinnedNetwork {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let pin = Pin::new(&context.wallet_directory()?);
        if let Some(hash) = self.accept {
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
                let message = format!(
                    "the node belongs to {}, whose genesis hash is {}",
                    network.title(),
                    network.genesis_hash
                );
                let failure = Failure::new(Exit::Verification, codes::WRONG_NETWORK, message);
                return Err(with_advice(failure));
            }
            pin.write(&network)?;
        }
        if let Some(earlier) = self.link.as_ref().or(self.separate.as_ref()) {
            self.link_or_separate_records(context, earlier)?;
        }
        context.output.result(&NetworkReport { network: pin.read()? });
        Ok(())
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

//! `synod wallet network` shows or changes the network to which the wallet is pinned.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_types::B256;

use crate::client::Settle;
use crate::client::checks::Checking;
use crate::context::Context;
use crate::failure::{Exit, Failure, Outcome};
use crate::wallet::network::{Network, Pin, trust};

/// Show or change the network that this wallet signs for
///
/// The wallet is pinned to the first network that it connects to. To switch to another network, pass its
/// genesis hash to --accept.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod wallet network\n  synod wallet network --accept 0x8f52…")]
pub(crate) struct PinnedNetwork {
    /// Switch to the connected node's network, which must have this genesis hash
    #[arg(long, value_name = "HASH", value_parser = genesis_hash)]
    accept: Option<B256>,
}

fn genesis_hash(text: &str) -> Result<B256, String> {
    let digits = text.strip_prefix("0x").filter(|digits| digits.len() == 64);
    digits
        .and_then(|_| text.parse().ok())
        .ok_or_else(|| "a genesis hash must be 0x followed by 64 hex digits".to_owned())
}

#[derive(Debug, Serialize)]
struct Shown {
    network: Option<Network>,
}

impl PinnedNetwork {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let pin = Pin::new(&context.wallet()?);
        if let Some(hash) = self.accept {
            let mut node = context.node()?;
            let mut status = node.status().settle()?;
            if status.genesis_hash == hash && context.checking != Checking::Off {
                // Take the chain id and the test network flag from the verified genesis, not from the node's
                // status.
                node.start_checks(trust(&context.home()?, hash), &mut status)?;
                node.demand_genesis()?;
            }
            let network = Network::from(&status);
            if network.genesis_hash != hash {
                let message = format!(
                    "the node belongs to {}, whose genesis hash is {}",
                    network.title(),
                    network.genesis_hash
                );
                return Err(Failure::new(Exit::Verification, "wrong_network", message));
            }
            pin.write(&network)?;
        }
        context.output.result(&Shown { network: pin.read()? });
        Ok(())
    }
}

impl fmt::Display for Shown {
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

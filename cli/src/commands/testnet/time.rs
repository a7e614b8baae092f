//! `synod testnet time`: shows the network's time, and moves it forward.

use std::fmt;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::StatusView;
use synod_client::failure::{Failure, Outcome};
use synod_testnet::network::Testnet;
use synod_testnet::process::TIMEOUT;
use synod_types::UnixMillis;
use synod_wallet::text::date;

use super::nodes::responding_statuses;
use super::to_failure;
use crate::context::Context;

/// Move the time of all nodes forward, or show it
///
/// Contract calls and the next block see the new time immediately. The offsets add up, and persist across
/// `down`. Only `restore` and `reset` return to an earlier time, and they also replace the chain.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet time +7d\n  synod testnet time +1h30m\n  synod testnet time"
)]
pub(crate) struct Time {
    /// How far to move the time forward, such as +90s, +1h or +7d
    #[arg(allow_hyphen_values = true, value_parser = parse_forward_duration)]
    by: Option<Duration>,
}

fn parse_forward_duration(text: &str) -> Result<Duration, &'static str> {
    crate::duration::parse_any(text).map_err(|_| {
        match text.strip_prefix('-').map(crate::duration::parse_any) {
            Some(Ok(_)) => {
                "the time never goes back; `synod testnet restore NAME` brings back a snapshot with its time"
            }
            _ => "write a length of time in seconds, minutes, hours or days, such as +90s, +1h30m or +7d",
        }
    })
}

impl Time {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let endpoints = testnet.endpoints().map_err(to_failure)?;
        let is_own = |status: &StatusView| status.genesis_hash.to_string() == endpoints.genesis_hash;
        if !context.nodes_from_rpc_option()?.is_empty() && !is_own(&context.node()?.status()?) {
            return Err(Failure::failed(
                codes::NO_TESTNET,
                "that node does not belong to the local test network",
            )
            .hint("only the local test network's time can be moved: leave out --rpc and SYNOD_RPC"));
        }
        if let Some(by) = self.by {
            testnet.advance(by).map_err(to_failure)?;
        }
        let ahead_ms = testnet.ahead().map_err(to_failure)?.as_millis() as u64;

        // Nodes that do not respond are ignored, because they read the new time when they resume.
        let lagging_node = || -> Outcome<Option<String>> {
            let lags = |status: &StatusView| is_own(status) && status.ahead_ms() < ahead_ms;
            let mut node_statuses = responding_statuses(endpoints.nodes.clone(), context)?.into_iter();
            Ok(node_statuses.find(|(_, status)| lags(status)).map(|(node, _)| node.name))
        };
        let begun = Instant::now();
        while self.by.is_some()
            && let Some(name) = lagging_node()?
        {
            if begun.elapsed() > TIMEOUT {
                return Err(Failure::failed(
                    codes::TOO_SLOW,
                    format!("the time was moved, but {name} has not applied the change"),
                )
                .hint("start the nodes again: synod testnet down && synod testnet up"));
            }
            std::thread::sleep(Duration::from_millis(100));
        }

        let time = UnixMillis(date::now().0.saturating_add(ahead_ms));
        context.output.result(&TimeReport { time, ahead_ms });
        Ok(())
    }
}

#[derive(Serialize)]
struct TimeReport {
    time: UnixMillis,
    ahead_ms: u64,
}

impl fmt::Display for TimeReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "the network's time is {},", date::exact(self.time))?;
        let mut rest = self.ahead_ms;
        for (unit, ms) in [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)] {
            if rest >= ms {
                write!(formatter, " {}{unit}", rest / ms)?;
            }
            rest %= ms;
        }
        formatter.write_str(if self.ahead_ms == 0 {
            " as on this machine"
        } else {
            " ahead of this machine's"
        })
    }
}

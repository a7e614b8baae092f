//! The flags for running `synod testnet up` in a container: staying in the foreground, and listening on all
//! interfaces.

use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};

use clap::Args;
use rustix::process::{WaitOptions, wait};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_testnet::listen::Listen;
use synod_testnet::network::Testnet;

use super::watchdog::Watchdog;
use super::{logs, to_failure};
use crate::client::interrupt;
use crate::context::Context;

/// How long `synod testnet up --foreground` keeps running after all nodes have stopped. The delay lets the
/// command survive a restart or reset of the network.
const IDLE: Duration = Duration::from_secs(10);

#[derive(Debug, Default, Args)]
pub(super) struct ContainerFlags {
    /// Stay in the foreground, print the nodes' logs, and stop the nodes when this command ends or is killed
    #[arg(long)]
    foreground: bool,
    /// Serve the RPC and the explorer on 0.0.0.0 or :: until the network stops [default: 127.0.0.1]
    #[arg(long, value_name = "IP", value_parser = parse_listen_ip, conflicts_with_all = ["faults", "test_controls"])]
    listen: Option<IpAddr>,
    /// Let remote callers send transactions that the nodes sign with the well-known test accounts
    #[arg(long, requires = "listen")]
    unlock_test_accounts: bool,
}

fn parse_listen_ip(text: &str) -> Result<IpAddr, &'static str> {
    let ip = text.parse().ok().filter(|ip: &IpAddr| ip.is_unspecified() || *ip == Ipv4Addr::LOCALHOST);
    ip.ok_or("expected 0.0.0.0, :: or 127.0.0.1, because other commands must find the nodes on loopback")
}

impl ContainerFlags {
    /// Starts the network by calling `start`. With `--foreground`, then prints the logs until a signal
    /// arrives, and stops the network.
    pub(super) fn run(
        &self,
        testnet: &Testnet,
        context: &Context,
        start: impl FnOnce() -> Outcome<()>,
    ) -> Outcome<()> {
        if self.foreground {
            interrupt::start_catching_signals();
        }
        let was_running = testnet.is_running();
        self.apply_listen_flags(testnet, context, was_running)?;
        if !self.foreground {
            let outcome = start();
            if !testnet.is_running() {
                Listen::store(testnet.root(), None).map_err(to_failure)?;
            }
            return outcome;
        }
        let earlier = logs::Tails::at_ends(testnet);
        let watchdog = Watchdog::start(testnet.root())?;
        let outcome = match start() {
            // A rejected command must not stop a network that was already running.
            Err(refusal) if was_running => {
                watchdog.dismiss();
                return Err(refusal);
            }
            started => started.and_then(|()| follow_logs_until_stopped(testnet, context, earlier)),
        };
        let stopped = testnet.down(false).map(drop).map_err(to_failure);
        watchdog.dismiss();
        outcome.and(stopped)
    }

    fn apply_listen_flags(&self, testnet: &Testnet, context: &Context, is_running: bool) -> Outcome<()> {
        let beyond = self.listen.filter(IpAddr::is_unspecified);
        let wanted = beyond.map(|ip| Listen { ip, unlock_test_accounts: self.unlock_test_accounts });
        if !is_running {
            Listen::store(testnet.root(), wanted).map_err(to_failure)?;
        } else if self.listen.is_some() && wanted != Listen::read(testnet.root()) {
            return Err(Failure::failed(
                codes::OTHER_OPTIONS,
                "the network runs with another --listen or --unlock-test-accounts",
            )
            .hint("stop it first with `synod testnet down`, which keeps its chain"));
        }
        if let Some(Listen { ip, unlock_test_accounts }) = Listen::read(testnet.root()) {
            let signing =
                if unlock_test_accounts { "for every caller" } else { "only with --unlock-test-accounts" };
            context.output.warning(format_args!(
                "the nodes listen on {ip}, and this network's keys are public: anybody who reaches it can spend its money; \
                 the well-known accounts sign {signing}"
            ));
        }
        Ok(())
    }
}

/// Prints the nodes' logs until a signal arrives. Fails if all nodes have stopped.
fn follow_logs_until_stopped(testnet: &Testnet, context: &Context, mut tails: logs::Tails) -> Outcome<()> {
    let mut last_running = Instant::now();
    while !interrupt::flag().load(std::sync::atomic::Ordering::Relaxed) {
        tails.print_new_lines(testnet, context)?;
        // As PID 1 in a container, this process inherits the nodes that other commands start, and must reap
        // them.
        while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
        if testnet.is_running() {
            last_running = Instant::now();
        } else if last_running.elapsed() > IDLE {
            return Err(Failure::failed(codes::NOT_RUNNING, "all nodes have stopped"));
        }
        std::thread::sleep(logs::LOOK_EVERY);
    }
    Ok(())
}

//! Checks the options of a network with `--test-controls`, and runs the process of its gateway.

use std::io::Write;
use std::path::Path;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_testnet::listen::Listen;
use synod_testnet::network::Testnet;
use synod_testnet::plan::Options;

use super::snapshot::wallet_paths;
use super::to_failure;
use crate::context::Context;

/// Rejects what conflicts with test controls. Either side may be an option that the network already has.
pub(super) fn check_options(testnet: &Testnet, options: &Options) -> Outcome<()> {
    if !options.test_controls {
        return Ok(());
    }
    let remove =
        "or delete the network with `synod testnet reset --only`, and start one without --test-controls";
    if !options.ordering.has_committee() {
        let message = "--test-controls needs a committee, because miners choose their own blocks and times";
        return Err(
            Failure::usage(codes::NO_COMMITTEE, message).hint(format!("pass --ordering pbft, {remove}"))
        );
    }
    let (flag, reason) = if options.heartbeat.ms() > 0 {
        ("--heartbeat", "tests expect no blocks but their own")
    } else if Listen::read(testnet.root()).is_some() {
        ("--listen", "test controls work only on loopback")
    } else {
        return Ok(());
    };
    let message = format!("{flag} conflicts with --test-controls, because {reason}");
    Err(Failure::usage(codes::OTHER_OPTIONS, message).hint(format!("leave out {flag}, {remove}")))
}

/// Runs the gateway of the test network in `root`.
pub(super) fn run(root: &Path, context: &Context) -> Outcome<()> {
    let synod = std::env::current_exe().map_err(|error| Failure::failed(codes::SYSTEM, error.to_string()))?;
    let testnet = Testnet::new(&synod, root);
    let wallet_paths = wallet_paths(&testnet, context)?;
    let served = synod_gateway::serve(testnet, wallet_paths, |address| {
        let mut stdout = std::io::stdout();
        // The parent process reads the address from this line. If it has exited, an error does not matter.
        let _ = writeln!(stdout, "{address}").and_then(|()| stdout.flush());
    });
    served.map_err(to_failure)
}

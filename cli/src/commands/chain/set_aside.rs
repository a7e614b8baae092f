//! `synod chain set-aside` drops the blocks that are dated in the future from a stopped node's chain.

use std::fmt;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::diagnosis::duration;
use synod_api::types::ReorganisationView;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_node::driver::{FutureBlocks, NodeError, SetAsideError};
use synod_node::home::HomeError;

use super::stored::resolve_data_directory;
use crate::context::Context;
use crate::output::{count, shell_quote};
use crate::ownership::write_and_restore_owner;

/// Drop blocks that were mined while the clock was fast
///
/// After a fast clock has been corrected, a proof-of-work node cannot mine until the time of its newest blocks has
/// come. This command drops those blocks from the chain of the stopped node, as a reorganisation would. Their
/// transactions return to the mempool, and their rewards are lost.
///
/// Exit code 3 means that the blocks must stay, for example because most peers have said that this machine's clock
/// is behind.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod chain set-aside ours")]
pub(crate) struct SetAside {
    /// Data directory of the stopped node
    folder: PathBuf,
    /// Do not ask before dropping settled blocks, or when no peer has reported its clock
    #[arg(long, short)]
    yes: bool,
}

#[derive(Serialize)]
struct Dropped {
    /// The dropped blocks, or `null` if no block was dated in the future.
    reorganisation: Option<ReorganisationView>,
    /// How to return to the dropped blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    undo: Option<String>,
    #[serde(skip)]
    config: PathBuf,
}

impl SetAside {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let folder = resolve_data_directory(&self.folder, context)?;
        let reorganisation = write_and_restore_owner(&folder, || self.drop_blocks(context, &folder))?;
        let undo = reorganisation.is_some().then(|| {
            format!(
                "correct the clock, run `rm {}`, and start the node. It returns to these blocks unless it has mined \
                 more work since",
                shell_quote(folder.join("set-aside.json").display())
            )
        });
        context.output.result(&Dropped { reorganisation, undo, config: folder.join("node.toml") });
        Ok(())
    }

    fn drop_blocks(&self, context: &Context, folder: &Path) -> Outcome<Option<ReorganisationView>> {
        let progress = context.output.progress("opening the node's chain");
        let found = FutureBlocks::find(folder).map_err(|error| failure(&error))?;
        drop(progress);
        let Some(future) = found else { return Ok(None) };
        let risks = confirmation_reasons(&future);
        if !risks.is_empty() {
            let risk = risks.join("; also, ");
            let confirmed = context.confirm(&format!("Warning: {risk}. Drop them?"), self.yes);
            confirmed.map_err(|failure| match failure.code() {
                codes::CONFIRMATION_NEEDED => failure.with_location(&risk),
                _ => failure,
            })?;
        }
        let _progress = context.output.progress("dropping the future blocks");
        future.set_aside().map(Some).map_err(|error| failure(&error))
    }
}

/// Returns the reasons why dropping the blocks needs the user's confirmation.
fn confirmation_reasons(future: &FutureBlocks) -> Vec<String> {
    let blocks = count(future.block_count(), "future block");
    let mut risks = Vec::new();
    if future.settled_block_count() > 0 {
        risks.push(format!(
            "the node has reported {} of the {blocks} as settled, so somebody may rely on their payments",
            future.settled_block_count()
        ));
    }
    // Scripts of earlier releases drop a lone miner's blocks without --yes, so only a terminal is asked.
    if future.has_never_had_peers() && std::io::stdin().is_terminal() {
        risks.push(format!(
            "no peer has ever confirmed this clock, so the {blocks} may be valid, and the clock {} behind",
            duration(future.ahead_seconds())
        ));
    }
    if future.lacks_peer_time() {
        risks.push(format!(
            "the node has no record of its peers' clocks, so the {blocks} may be valid, and this clock {} behind \
             (the running node compares the clocks)",
            duration(future.ahead_seconds())
        ));
    }
    risks
}

fn failure(error: &SetAsideError) -> Failure {
    let refused = |code| Failure::new(Exit::Refused, code, error.to_string());
    match error {
        SetAsideError::Node(NodeError::Home(HomeError::Locked(_))) => {
            Failure::failed(codes::NODE_RUNNING, "the node is running, and has locked its data directory")
                .hint("stop the node, for example with Ctrl-C in its terminal, and repeat this command")
        }
        SetAsideError::Node(_) => Failure::failed(codes::UNREADABLE_FOLDER, error.to_string()),
        SetAsideError::Committee => {
            refused(codes::NO_MINING).hint("`synod doctor` says what to do about the chain's time")
        }
        SetAsideError::Testnet => refused(codes::CHAIN_TIME)
            .hint("start the node; `synod doctor` then prints the command that moves the time"),
        SetAsideError::ClockBehind { seconds } => refused(codes::CLOCK).hint(format!(
            "the clock is at least {} behind: set it with `timedatectl set-ntp true`. If the peers' clocks were the \
             wrong ones, run the node until it has met corrected peers, or, if there are none, delete \
             peer-time.json in the data directory, which holds only their time; then repeat this command",
            duration(*seconds)
        )),
        SetAsideError::FutureGenesis => refused(codes::CHAIN_TIME)
            .hint("check this machine's clock; if it is right, wait, or found a new network with `synod init`"),
        SetAsideError::Pruned => Failure::failed(codes::PRUNED, error.to_string())
            .hint("wait until the time of the blocks has come; or, if a peer has the whole chain, move blocks/, index/ and \
             snapshots/ away, and the node fetches it again, without the blocks that only this node has"),
    }
}

impl fmt::Display for Dropped {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(dropped) = &self.reorganisation else {
            return formatter
                .write_str("no block is dated after this machine's clock, so nothing was changed");
        };
        writeln!(formatter, "✓ {dropped}")?;
        if dropped.transactions > 0 {
            writeln!(formatter, "  Those transactions return to the mempool when the node starts.")?;
        }
        if dropped.transactions > 0 && dropped.settled_blocks > 0 {
            writeln!(
                formatter,
                "  A wallet that has seen one of them settled needs `synod wallet reconcile`."
            )?;
        }
        if let Some(undo) = &self.undo {
            writeln!(formatter, "To undo this, {undo}.")?;
        }
        write!(formatter, "Start the node: synod node --config {}", shell_quote(self.config.display()))
    }
}

//! Diagnoses a proof-of-work node whose newest blocks are dated after its clock.
//!
//! Either the blocks were mined while a clock was fast, or the clock is behind now. Only the peers can tell which.
//! Setting the blocks aside is offered unless most peers say that the clock is behind, because that would drop
//! the network's valid blocks.

use std::path::Path;

use super::{SET_CLOCK, describe_mining_delay};
use crate::codes;
use crate::shell::shell_quote;
use crate::types::Concern;

/// The command that the hint offers. A status must not reveal paths, so it has a placeholder.
const SET_ASIDE: &str = "synod chain set-aside DIRECTORY";

/// What most peers say about a node's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeersOnClock {
    /// The clock is behind theirs.
    Behind,
    /// No peer is connected, and the clock is behind the time that the last peers reported.
    BehindEarlierPeers,
    /// The clock is not behind theirs.
    NotBehind,
    /// No connected peer has reported its clock.
    Unknown,
}

/// Returns a warning if a node cannot mine before the Unix time `due`, because of the timestamps of its blocks.
/// `now` is the node's clock.
pub fn of_future_blocks(now: u64, due: u64, peers: PeersOnClock) -> Option<Concern> {
    let wait = due.checked_sub(now).filter(|wait| *wait > 0)?;
    let consequence = describe_mining_delay(due, wait);
    let way_out = format!(
        "stop the node, run `{SET_ASIDE}`, and start the node again. The transactions of those blocks are kept, and \
         their rewards are lost"
    );
    let sentence = match peers {
        PeersOnClock::Behind => {
            format!("this node's clock is behind the chain's time and most peers' clocks, so {consequence}")
        }
        PeersOnClock::BehindEarlierPeers => format!(
            "this node's clock is behind the chain's time and the time that its last peers reported, so {consequence}"
        ),
        PeersOnClock::NotBehind => format!(
            "this node's newest blocks are dated in the future, because they were mined while a clock was fast, so \
             {consequence}"
        ),
        PeersOnClock::Unknown => format!(
            "this node's newest blocks are dated in the future, because a clock was fast when they were mined or \
             this clock is behind now, so {consequence}"
        ),
    };
    let hint = match peers {
        PeersOnClock::Behind => {
            format!("{SET_CLOCK}. If this clock is right, the peers must correct theirs first")
        }
        PeersOnClock::BehindEarlierPeers => format!(
            "{SET_CLOCK}. If this clock is right, connect to a peer whose clock is right too; if there is none, stop \
             the node and delete peer-time.json in its data directory, which holds only the peers' time"
        ),
        PeersOnClock::NotBehind => format!("to drop the future blocks, {way_out}"),
        PeersOnClock::Unknown => {
            format!("no peer can confirm this machine's clock, so check it first. If it is right, {way_out}")
        }
    };
    Some(Concern::new(codes::CHAIN_TIME, true, sentence, hint))
}

/// Puts the node's data directory into a hint, so that its command can be pasted.
pub fn with_data_directory(hint: &str, folder: &Path) -> String {
    let folder = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
    hint.replace(SET_ASIDE, &SET_ASIDE.replace("DIRECTORY", &shell_quote(folder.display().to_string())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hint(peers: PeersOnClock) -> String {
        of_future_blocks(1_000, 87_400, peers).expect("the blocks are a day ahead").hint
    }

    #[test]
    fn the_hint_suggests_set_aside_unless_most_peers_report_that_the_local_clock_is_behind() {
        for behind in [PeersOnClock::Behind, PeersOnClock::BehindEarlierPeers].map(hint) {
            assert!(behind.starts_with(SET_CLOCK) && !behind.contains("set-aside"), "{behind}");
        }
        assert!(hint(PeersOnClock::Unknown).contains(SET_ASIDE));
        let offered = with_data_directory(&hint(PeersOnClock::NotBehind), Path::new("/my node"));
        assert!(
            offered.contains("`synod chain set-aside '/my node'`") && !offered.contains("clock"),
            "{offered}"
        );
    }
}

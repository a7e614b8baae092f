//! Defines the interface between the script interpreter and a running protocol.

use std::ops::Range;

use super::decisions::{Decision, HeldDecisions};
use super::filter::WaitingMessage;
use super::moves::Move;
use super::story::{Log, State};
use crate::words::Vertex;

/// A running protocol or algorithm on which a scene's moves are played.
pub(super) trait Stage {
    /// Returns the names of all participants that send or receive messages.
    fn cast(&self) -> Vec<String>;
    /// Returns the number of participants that moves can name.
    fn member_count(&self) -> usize {
        self.cast().len()
    }
    /// Returns the members that make decisions, at least while they are honest.
    fn deciders(&self) -> Range<usize> {
        0..self.member_count()
    }
    /// True if a `submit` line, or a lock-step protocol's `lie` line, has an effect on this member.
    fn is_receiver(&self, _member: usize) -> bool {
        true
    }
    /// Plays one move. Some moves, such as `run`, take several steps; the method returns true if it must be
    /// called again with the same move.
    fn perform(&mut self, action: &Move, log: &mut Log) -> Result<bool, String>;
    /// Returns all moves that can be played now, each for a single message, member or link.
    fn moves(&mut self) -> Vec<Move>;
    fn states(&self) -> Vec<State>;
    /// Returns each participant's decisions. A stage whose states hide any must override this method.
    fn decisions(&self) -> Vec<HeldDecisions> {
        let held = |state: State| HeldDecisions {
            decisions: state.decided.iter().flatten().map(|name| Decision::named(name)).collect(),
            is_honest: state.role != "lies",
        };
        self.states().into_iter().map(held).collect()
    }
    fn waiting(&self) -> Vec<WaitingMessage> {
        Vec::new()
    }
    fn graph(&self) -> Vec<Vertex> {
        Vec::new()
    }
    /// True if the protocol assumes that every message arrives on time, so that a delay is a fault.
    fn is_synchronous(&self) -> bool {
        false
    }
    /// Describes the next round of a lock-step protocol, with the choices that were made for that round.
    fn next_round_plan(&self) -> Option<String> {
        None
    }
}

//! Limits the faults that a puzzle's solution may use.
//!
//! Scheduling is free: deliveries, timeouts, recoveries, and the messages of existing traitors. Every other move
//! needs an allowance, and costs one unit for each message, member, link or block that it affects.

use serde::Serialize;

use super::moves::{Lie, Move};
use super::stage::Stage;
use crate::words::list;

const LIMITED_VERBS: [&str; 11] =
    ["drop", "duplicate", "tamper", "delay", "crash", "wipe", "cut", "traitor", "lie", "submit", "mine"];

/// The moves that are free unless the budget names them. A limit of 0 makes a fault of the setup permanent.
const RECOVERY_VERBS: [&str; 2] = ["restart", "heal"];

/// How often a solution may use one kind of move.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Allowance {
    /// The first word of the limited moves, such as `crash`.
    pub verb: &'static str,
    /// The number of messages, members, links or blocks that these moves may affect.
    pub limit: usize,
    /// The part of the limit that the solution has used.
    pub used: usize,
}

#[derive(Debug, Clone, Default)]
pub(super) struct FaultBudget {
    pub(super) allowances: Vec<Allowance>,
}

impl FaultBudget {
    /// Adds the allowances of a line such as `budget crash 1, drop 2`.
    pub(super) fn extend(&mut self, words: &[&str]) -> Result<(), String> {
        let verbs = || LIMITED_VERBS.into_iter().chain(RECOVERY_VERBS);
        let usage = || format!("write `budget crash 1, drop 2`; a budget can name {}", list(verbs()));
        if words.is_empty() {
            return Err(usage());
        }
        for pair in words.chunks(2) {
            let [verb, limit] = pair else { return Err(usage()) };
            let verb = verbs().find(|known| known == verb).ok_or_else(usage)?;
            if self.allowances.iter().any(|allowance| allowance.verb == verb) {
                return Err(format!("the budget names `{verb}` twice"));
            }
            self.allowances.push(Allowance { verb, limit: limit.parse().map_err(|_| usage())?, used: 0 });
        }
        Ok(())
    }

    /// True if the budget allows a limited move at least once.
    pub(super) fn allows(&self, verb: &str) -> bool {
        self.allowances.iter().any(|allowance| allowance.verb == verb && allowance.limit > 0)
    }

    /// True if the budget sets a limit for a move.
    pub(super) fn limits(&self, verb: &str) -> bool {
        self.allowances.iter().any(|allowance| allowance.verb == verb)
    }

    /// True if the budget still allows a limited move at least once.
    pub(super) fn has_left(&self, verb: &str) -> bool {
        self.allowances.iter().any(|allowance| allowance.verb == verb && allowance.used < allowance.limit)
    }

    /// True if the budget covers a move that affects a single message, member, link or block.
    pub(super) fn allows_single_target_move(&self, action: &Move, stage: &dyn Stage) -> bool {
        match self.allowances.iter().find(|allowance| allowance.verb == action.verb()) {
            Some(allowance) => allowance.used < allowance.limit,
            None => is_free(action, stage),
        }
    }

    /// Deducts the cost of a move that is about to be played.
    pub(super) fn spend(&mut self, action: &Move, stage: &dyn Stage) -> Result<(), String> {
        let verb = action.verb();
        let Some(allowance) = self.allowances.iter_mut().find(|allowance| allowance.verb == verb) else {
            if is_free(action, stage) {
                return Ok(());
            }
            return Err(format!("the puzzle's budget does not allow `{verb}`"));
        };
        let used = allowance.used + cost(action, stage);
        if used > allowance.limit {
            return Err(format!(
                "the puzzle's budget for `{verb}` is {}, but this line needs {used} in total",
                allowance.limit
            ));
        }
        allowance.used = used;
        Ok(())
    }
}

/// True if a move is unlimited in a puzzle whose budget does not name it.
fn is_free(action: &Move, stage: &dyn Stage) -> bool {
    match action {
        Move::Delay(_) => !stage.is_synchronous(),
        // The other lies turn an honest member into a liar.
        Move::Lie { lie, .. } => matches!(lie, Lie::Order(_) | Lie::Value(_)),
        _ => !LIMITED_VERBS.contains(&action.verb()),
    }
}

fn cost(action: &Move, stage: &dyn Stage) -> usize {
    let receiver_count = |named: &[usize]| named.iter().filter(|member| stage.is_receiver(**member)).count();
    match action {
        Move::Drop(filter) | Move::Duplicate(filter) | Move::Tamper(filter) | Move::Delay(filter) => {
            // A lock-step protocol has no waiting messages: its `delay` names one message of the next round.
            filter.select(&stage.waiting()).len().max(1)
        }
        Move::Crash(members)
        | Move::Restart(members)
        | Move::Wipe(members)
        | Move::Traitor(members)
        | Move::Mine { miners: members, .. } => members.len(),
        Move::Submit { to, .. } => receiver_count(to),
        Move::Lie { liars, lie: Lie::Order(_) | Lie::Value(_), to } => liars.len() * receiver_count(to),
        // Liars conspire, so none of them is a victim, even if the line says `all`.
        Move::Lie { liars, to, .. } => liars.len() * to.iter().filter(|to| !liars.contains(to)).count(),
        Move::Cut(links) => links.side.len() * links.others.len(),
        Move::Heal(_) => 1,
        _ => 0,
    }
}

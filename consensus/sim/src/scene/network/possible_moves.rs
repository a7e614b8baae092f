//! Lists the possible moves of a scene's network. The functions are not generic, so they are compiled only once
//! for all protocols.

use std::collections::BTreeSet;

use crate::scene::filter::{MessageFilter, WaitingMessage};
use crate::scene::moves::{Links, Move};

/// The number of waiting messages from which `duplicate` is rejected. Each such line can double their number.
pub(super) const DUPLICATE_LIMIT: usize = 200;

pub(super) fn message_moves(waiting: &[WaitingMessage]) -> Vec<Move> {
    let mut deliveries = Vec::new();
    let mut faults = Vec::new();
    let mut listed = BTreeSet::new();
    for message in waiting {
        if !listed.insert((message.from, message.to, &message.text)) {
            continue;
        }
        let filter = MessageFilter::exactly(message);
        deliveries.push(Move::Deliver(filter.clone()));
        faults.push(Move::Drop(filter.clone()));
        if !message.is_delayed {
            faults.push(Move::Delay(filter.clone()));
        }
        if waiting.len() < DUPLICATE_LIMIT {
            faults.push(Move::Duplicate(filter));
        }
    }
    if waiting.iter().any(|message| !message.is_delayed) {
        deliveries.push(Move::Run);
    }
    [deliveries, faults].concat()
}

pub(super) fn member_moves(at: usize, is_running: bool) -> Vec<Move> {
    if is_running {
        vec![Move::Timeout(vec![at]), Move::Repeat(vec![at]), Move::Crash(vec![at]), Move::Wipe(vec![at])]
    } else {
        vec![Move::Restart(vec![at]), Move::Wipe(vec![at])]
    }
}

pub(super) fn link_moves(count: usize, cuts: &BTreeSet<(usize, usize)>) -> Vec<Move> {
    let mut moves = Vec::new();
    if !cuts.is_empty() {
        moves.push(Move::Heal(None));
    }
    for one in 0..count {
        for other in (0..count).filter(|other| *other != one) {
            let link = Links { side: vec![one], others: vec![other] };
            moves.push(if cuts.contains(&(one, other)) { Move::Heal(Some(link)) } else { Move::Cut(link) });
        }
    }
    moves
}

//! Implements a Byzantine leader that manipulates transaction selection, by censoring either one sender or
//! all senders.

use std::time::Duration;

use synod_types::{Address, VerifiedTransaction};

use crate::test_network::attack::Attack;

/// In the stuffing attack, the leader keeps proposing one old transaction instead of new ones. This is its
/// delay before each proposal, which is short enough for the chain to appear to make progress.
const STUFFING_PAUSE: Duration = Duration::from_millis(200);
/// In the stuffing attack, the leader keeps proposing one old transaction. One in this many proposals is
/// padded to `LARGE_BYTES` with copies of it.
const LARGE_EVERY: usize = 5;
const LARGE_BYTES: usize = 300 * 1024;

/// An attack on transaction selection, with its state.
#[derive(Debug)]
pub(super) enum FalseSelection {
    /// Censors the first sender that the leader sees.
    Censor(Option<Address>),
    /// Repeatedly proposes the first transaction that the leader sees, and counts the repetitions.
    Stuffing(Option<VerifiedTransaction>, usize),
}

impl FalseSelection {
    pub(super) fn of(attack: Attack) -> Option<Self> {
        match attack {
            Attack::Censor => Some(Self::Censor(None)),
            Attack::Stuffing => Some(Self::Stuffing(None, 0)),
            _ => None,
        }
    }

    /// Applies the attack to the transactions that this member would propose.
    pub(super) fn apply(&mut self, selected: &mut Vec<VerifiedTransaction>) {
        let Some(first) = selected.first() else { return };
        match self {
            Self::Censor(left_out) => {
                let sender = *left_out.get_or_insert_with(|| {
                    tracing::warn!(sender = %first.sender(), "this member censors a sender");
                    first.sender()
                });
                selected.retain(|transaction| transaction.sender() != sender);
            }
            Self::Stuffing(executed, count) => {
                let executed = executed.get_or_insert_with(|| first.clone());
                *count += 1;
                let bytes = if count.is_multiple_of(LARGE_EVERY) { LARGE_BYTES } else { 1 };
                *selected = vec![executed.clone(); bytes.div_ceil(executed.transaction().encoded_length())];
                std::thread::sleep(STUFFING_PAUSE);
            }
        }
    }
}

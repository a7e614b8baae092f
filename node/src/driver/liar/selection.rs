//! A leader that lies by what it selects from its pool: it leaves out one sender's payments, or all of them.

use std::time::Duration;

use synod_types::{Address, VerifiedTransaction};

use crate::attack::Attack;

/// How long a liar pauses before a useless payload: so long that the chain seems to move, and no longer.
const STUFFING_PAUSE: Duration = Duration::from_millis(200);
/// Every so many useless payloads, one has this many bytes.
const LARGE_EVERY: usize = 5;
const LARGE_BYTES: usize = 300 * 1024;

/// The lie, and what it remembers.
#[derive(Debug)]
pub(super) enum FalseSelection {
    /// Leaves out the first sender that it sees.
    Censor(Option<Address>),
    /// Proposes the first transaction that it sees again and again, and counts how often.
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

    /// Changes the transactions that this member would propose.
    pub(super) fn change(&mut self, selected: &mut Vec<VerifiedTransaction>) {
        let Some(first) = selected.first() else { return };
        match self {
            Self::Censor(left_out) => {
                let sender = *left_out.get_or_insert_with(|| {
                    tracing::warn!(sender = %first.sender(), "this member leaves out a sender");
                    first.sender()
                });
                selected.retain(|one| one.sender() != sender);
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

//! A leader that leaves out one sender's payments.

use std::time::Duration;

use synod_types::{Address, VerifiedTransaction};

/// How long the liar pauses when only left-out payments wait. Its ordering would otherwise ask for them all the time.
const PAUSE: Duration = Duration::from_millis(10);

/// Leaves out the first sender that it sees.
#[derive(Debug, Default)]
pub(in crate::driver) struct Censor {
    left_out: Option<Address>,
}

impl Censor {
    /// Removes the sender's transactions from those that this member would propose.
    pub(in crate::driver) fn leave_out(&mut self, selected: &mut Vec<VerifiedTransaction>) {
        let Some(first) = selected.first() else { return };
        let sender = *self.left_out.get_or_insert_with(|| {
            tracing::warn!(sender = %first.sender(), "this member leaves out a sender");
            first.sender()
        });
        selected.retain(|one| one.sender() != sender);
        if selected.is_empty() {
            std::thread::sleep(PAUSE);
        }
    }
}

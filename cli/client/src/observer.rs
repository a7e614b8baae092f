//! The libraries print nothing. They tell an observer what a user may want to see.

use std::fmt::{Debug, Display};

/// Receives notes, warnings and progress. `()` ignores them.
pub trait Observer: Debug + Send + Sync {
    fn note(&self, _note: &dyn Display) {}

    fn warning(&self, _warning: &dyn Display) {}

    /// Begins a slow step, which ends when the result is dropped.
    fn progress(&self, _message: &str) -> Box<dyn Progress> {
        Box::new(())
    }
}

/// A slow step.
pub trait Progress {
    /// Replaces the step's message.
    fn say(&self, _message: &str) {}
}

impl Observer for () {}

impl Progress for () {}

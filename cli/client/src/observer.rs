//! The `Observer` trait, through which the libraries report notes, warnings and progress instead of printing
//! them.

use std::fmt::{Debug, Display};

/// Receives notes, warnings and progress. `()` ignores them.
pub trait Observer: Debug + Send + Sync {
    fn note(&self, _note: &dyn Display) {}

    fn warning(&self, _warning: &dyn Display) {}

    /// Starts reporting the progress of a slow operation. The report ends when the returned value is dropped.
    fn progress(&self, _message: &str) -> Box<dyn Progress> {
        Box::new(())
    }
}

/// A handle to the progress report of a slow operation.
pub trait Progress {
    /// Replaces the progress message.
    fn say(&self, _message: &str) {}

    /// Returns true if the user sees the messages. Otherwise a long operation reports its progress in notes.
    fn is_visible(&self) -> bool {
        false
    }
}

impl Observer for () {}

impl Progress for () {}

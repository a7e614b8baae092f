//! Checks the repository itself: its architecture, its manual and its release archive.

pub(crate) mod architecture;
mod docs;
mod imports;
mod release;

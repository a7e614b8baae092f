//! Exhaustive state-space searches of small systems: committees with stateright, and threads with loom.

#![allow(clippy::unwrap_used)]

mod explore;
mod threads;

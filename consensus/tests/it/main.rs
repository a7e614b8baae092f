//! Searches through every state of a small system: committees with stateright, threads with loom.

#![allow(clippy::unwrap_used)]

mod explore;
mod threads;

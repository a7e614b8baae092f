//! The pool's tests: stories, a simple model that the pool must agree with, and fairness between senders.

#![allow(clippy::unwrap_used)]

mod hold_back;
mod hostile;
mod model;
mod properties;
mod stories;
mod turns;
mod without_fees;

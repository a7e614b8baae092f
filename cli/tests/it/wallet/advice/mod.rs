//! Checks that following the wallet's advice pays each debt once.
//!
//! A [`treasurer`] runs the commands of each hint, warning and note as they are printed, against a real node. The
//! treasurer sees only the output and the recipient's balance, and knows nothing about particular hints.

mod hint_parser;
mod payment_failures;
mod remedies;
mod treasurer;

//! Checks that following the wallet's advice pays a debt once, or cancels it.
//!
//! A [`treasurer`] runs the commands of each hint as they are printed, against a real node. The treasurer sees only
//! the output and the recipient's balance, and knows nothing about particular hints.

mod mishaps;
mod reading;
mod remedies;
mod treasurer;

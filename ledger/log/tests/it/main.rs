//! Tests the logs through their public interface, on simulated and real disks.

#![allow(clippy::unwrap_used)]

mod blocks;
mod frames;
mod journal;
mod real;
mod repair;
mod rot;
mod sealed;
mod support;

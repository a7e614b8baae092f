//! The code that only the nodes of a test network run.
//!
//! [`permit`] is the one place that decides whether a genesis allows this code. Every function that switches a feature
//! on takes a permit, so a real node sees only the defaults: no offset, no fault, no given block and no attack.
//!
//! | module | feature | needs |
//! |---|---|---|
//! | [`clock`] | moves the clocks of all nodes forward | `Permit` |
//! | [`faults`] | injects a wrong clock, a full disk and disordered messages | `LoopbackPermit` |
//! | [`controls`], `given_blocks` | lets a gateway set the clock and propose blocks | `LoopbackPermit` and a secret |
//! | [`attack`], `byzantine` | makes a member Byzantine | `AttackPermit` |
//!
//! # Hooks
//!
//! The rest of the node calls this module in the following places. This module imports none of them.
//!
//! | place | hook |
//! |---|---|
//! | `config::permits` | requests the permits, and decides whether the RPC signs for the well-known test accounts |
//! | `home`, `driver::start`, `driver::start::waiting` | read the clock offset file and the fault file |
//! | `driver::clock` | adds the clock offsets |
//! | `driver::storage::disk`, `free_space` | simulate a full disk |
//! | `driver::answers::status` | reports disordered messages |
//! | `rpc::test_controls`, `driver::answers::{test_controls, test_secret}` | perform the gateway's operations |
//! | `driver::intake::demand`, `driver::committee::execution` | propose the given blocks |
//! | `driver::start::committee` | installs a Byzantine member's filters, and skips its check for a restored backup |
//! | `driver::committee::{byzantine, execution, catch_up::serving}` | apply those filters to messages, proposals and served blocks |
//! | `driver::start::twin` | quarantines a Byzantine member's vote journal, and runs its twin |
//!
//! A Byzantine member also learns no addresses (`discovery`), so that it stays with its configured peers.
//!
//! Two tools for test networks are built on the driver, and are no part of an ordinary node: [`crate::rival`] and
//! [`mod@crate::bench`]. The genesis's `testnet` flag also relaxes some checks, for example those of unencrypted keys
//! and of `storage.sync`. Each such exception is next to its check.

pub mod attack;
pub(crate) mod byzantine;
pub mod clock;
pub mod controls;
pub mod faults;
pub(crate) mod given_blocks;
pub mod permit;

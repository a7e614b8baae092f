//! The small files that the node, the test network and the command share.
//!
//! - [`read`]: reads files that users supply, however their editor saved them. `write`: writes a file whole or
//!   not at all.
//! - [`keyfile`]: keys that are encrypted with a password. [`password`]: the forms in which a typed password may
//!   match.
//! - `escape`: makes texts from others safe to show.
//! - `full_disk`: the fault of a test network that keeps files from growing.

#[doc(hidden)]
pub mod escape;
#[doc(hidden)]
pub mod full_disk;
pub mod keyfile;
pub mod password;
pub mod read;
#[doc(hidden)]
pub mod write;

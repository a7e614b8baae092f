//! Snapshots: the whole state after one certified block, in chunks that can each be checked. A new or lagging
//! node starts from one instead of replaying the chain (PBFT-15, GEN-12).
//!
//! **Content.** A [`Manifest`] names the block (its header, the header's commitment, and the earlier headers
//! that `BLOCKHASH` may read) and the hash and length of every chunk. The chunks hold the leaves of the state
//! tree in the order of their keys, each chunk with the hashes to the right of its last leaf ([`Spine`]).
//! After them comes all code that the leaves name, in the order of its hashes. A proof that the block is
//! final is stored beside them; only the consensus protocol reads it.
//!
//! **A lie is found at once.** A chunk is compared with the hash in the manifest before it is decoded. Then
//! its leaves, together with the earlier ones, must match the certified state root. So the first false chunk
//! is refused when it arrives, not at the end. That costs one more hash for each leaf, and some hundreds of
//! bytes for each chunk. (The hashes of the chunks alone prove nothing, since a lying server may have written
//! the manifest.) So the chunks of one snapshot may come from any server, and only the block's hash must be
//! trusted.
//!
//! **All members make the same snapshots**: the heights are multiples of one number, the leaves are sorted,
//! and chunks are cut by length. So a download can continue from another server.
//!
//! **On disk** ([`Snapshots`]) a snapshot is a set of plain files in one folder, whose names begin with the
//! height. The manifest is written last and gets its name in one step, once everything else is durable: it
//! marks the snapshot as whole. Files without a manifest are leftovers of an interruption, and the next start
//! removes them.
//!
//! **Installing** a snapshot moves no files. A start restarts the block log at a whole snapshot above the
//! log's tip ([`begin_above`]). The snapshot is kept as long as the log begins there: when the index is lost,
//! the state is replayed from it (STO-4), just as it is from genesis in a full log.

mod chunk;
mod folder;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod hostile_tests;
mod intake;
mod make;
mod manifest;
mod start;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;

pub use chunk::CHUNK_LIMIT;
pub use folder::{Draft, SnapshotError, Snapshots};
pub(crate) use intake::names as named_code;
pub use intake::{ChunkError, Intake};
pub use make::{MakeError, make, make_frozen};
pub use manifest::{ChunkName, MANIFEST_LIMIT, Manifest, Untrue};
pub use start::{Base, Bases, BeginError, begin_above};

#[cfg(doc)]
use crate::trie::spine::Spine;

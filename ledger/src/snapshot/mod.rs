//! A snapshot is the whole state after one certified block, split into individually verifiable chunks. A new
//! or lagging node starts from a snapshot instead of replaying the chain (PBFT-15, GEN-12).
//!
//! **Content.** A [`Manifest`] identifies the block by its header and commitment, includes the earlier
//! headers that `BLOCKHASH` may read, and lists the hash and length of every chunk. The first chunks hold the
//! leaves of the state tree in key order, each chunk with the subtree hashes to the right of its last leaf
//! ([`Spine`]). The remaining chunks hold all referenced code, sorted by hash. A finality proof for the block
//! is stored alongside, and is interpreted only by the consensus protocol.
//!
//! **An invalid chunk is detected on arrival.** A chunk is compared with its hash in the manifest before it
//! is decoded. That alone proves nothing, because a Byzantine peer may have written the manifest. The chunk's
//! leaves, together with the earlier leaves, must therefore also match the certified state root. This costs
//! one extra hash per leaf and a few hundred bytes per chunk. In return, chunks may come from any peer, and
//! only the block hash must be trusted.
//!
//! **Snapshots are deterministic.** They are taken at multiples of a fixed interval, the leaves are sorted,
//! and chunks are cut by length. All members thus produce identical snapshots, and a download can resume from
//! another peer.
//!
//! **On disk** ([`Snapshots`]), a snapshot is a set of plain files whose names begin with the height. The
//! manifest is renamed into place last, once everything else is durable, and marks the snapshot as complete.
//! Files without a manifest are deleted at the next startup.
//!
//! **Installing** a snapshot moves no files. The node restarts the block log at a complete snapshot above its
//! tip. The snapshot is retained as long as the log begins there, because it takes the place of the genesis
//! if a lost index must be rebuilt (STO-4).

mod chunk;
mod folder;
#[cfg(test)]
mod hostile_tests;
mod intake;
mod make;
mod manifest;
mod start;
#[cfg(test)]
mod tests;

pub use chunk::CHUNK_LIMIT;
pub use folder::{Draft, SnapshotError, Snapshots};
pub(crate) use intake::referenced_code_hash as named_code;
pub use intake::{ChunkError, Intake};
pub use make::{MakeError, make, make_from_frozen_state};
pub use manifest::{ChunkName, MANIFEST_LIMIT, Manifest, Untrue};
pub use start::{Base, Bases};

#[cfg(doc)]
use crate::trie::spine::Spine;

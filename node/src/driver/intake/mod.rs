//! Takes transactions from clients and peers into the pool.
//!
//! - [`door`]: where transactions enter the pool.
//! - [`submissions`]: the thread for clients' transactions. [`backlog`]: slows clients down under overload.
//! - [`batches`]: gossips clients' transactions. [`pool_sync`]: fetches what gossip did not deliver.

mod backlog;
mod batches;
pub(super) mod door;
mod pool_sync;
mod submissions;

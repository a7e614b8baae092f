//! Runs background maintenance on a node's stored data.
//!
//! - [`snapshots`] creates snapshots, and [`prune`] removes the data below them. [`proofs`] provides the
//!   finality proofs that both need under a committee.
//! - [`scrubber`] seals and checks old log segments and index tables.
//! - [`segment`] repairs a damaged segment, and [`epoch_ends`] restores lost certificates, with data from
//!   [`peers`].
//!
//! # Repairs
//!
//! A repair needs at most one honest peer, and deletes no block that the node is configured to keep. Some
//! repairs run at startup instead of here.
//!
//! | damaged, missing or outdated | what the node does | until then |
//! |---|---|---|
//! | the last two segments, or all of `blocks/` | writes `blocks.lost`, sets the files aside, truncates the log, and syncs | the node lags; a miner waits up to a minute for its former height |
//! | an older segment | downloads the blocks and rewrites it; if it held reverted blocks or its table is lost, copies the log to `blocks.mended` and restarts its components | requests for these blocks fail; if startup needs them, it waits for a peer |
//! | a log's tables, `shelf` or `marker` | rebuilds them from the segments | requests for that table's blocks fail |
//! | `certificates/`, `epochs/` | keeps the good certificates; takes those that end an epoch from the other copy, a snapshot or a peer | no proofs, snapshots or pruning |
//! | a snapshot | rebuilds it from historical state, or removes it | |
//! | the snapshot at which the log begins | if startup needs it, moves the log to `history/` and syncs; without known peers, does not start | the node lags |
//! | a table in `index/past/` | executes its blocks again, from a snapshot or the genesis | queries that need the table fail |
//! | `index/accounts/`, or all of `index/` | rebuilds them at startup; a failed read stops a running node, because wrong state would fork the chain | the node does not respond |
//! | `floor`, `headers` | rebuilds them at startup | without the headers on its disk, it waits for a peer |
//! | `votes/` | a member stops voting until it rejoins; a miner creates a new journal | |
//! | `pool.log` | keeps the transactions before the damage | |

mod epoch_ends;
pub(super) mod peers;
pub(super) mod proofs;
mod prune;
pub(super) mod scrubber;
pub(super) mod segment;
pub(crate) mod snapshots;

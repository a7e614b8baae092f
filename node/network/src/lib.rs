//! The peer-to-peer network. This crate wraps libp2p in its own types, and no other crate uses libp2p
//! directly.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! The crate transports bytes without interpreting them. There are three ways to reach other nodes:
//!
//! - **Gossip** ([`Network::gossip`]) carries batches of transactions and mined blocks to all nodes. The node
//!   validates each message ([`Network::report`]) before it is relayed.
//! - **Direct messages** ([`Network::send`]) go to one peer over a long-lived stream, in order and without a
//!   response. They carry votes, headers, locators and bodies. The queue to each peer is bounded, and drops
//!   transactions first and votes last.
//! - **Requests** ([`Network::request`]) query one peer and return its response. Each request has its own
//!   stream. They are used for synchronisation. [`Network::download`] picks a fast peer among several.
//!
//! | name on the wire | content |
//! |---|---|
//! | `/synod/<8 hex of genesis>/vote/3` | the direct stream: a hello, a key proof (`handshake`), then frames (`frame`, `session`). |
//! | `/synod/<8 hex of genesis>/sync/1`, `…/pool/1`, `…/members/1`, `…/readiness/1`, `…/membership/1`, `…/seats/1`, `…/probe/1`, `…/peers/1`, `…/genesis/1`, `…/clock/1`, `…/stall/1`, `…/waiting/1`, `…/base/1` | one request and its response, by [`Subject`] (`request`) |
//! | `/synod/<8 hex of genesis>/batch/1`, `…/block/1` | gossip topics (`gossip`) |
//!
//! **Connections.** The node dials the configured addresses, and the addresses that committee members have
//! signed ([`Network::learn`]). It redials with back-off (`peers`), and resolves host names for each dial
//! (`lookup`). Peers with another genesis are recognised by their protocol names or by the hello, and are
//! dropped with a log message.
//!
//! **Deadlines.** Every wait on a peer ends (P2P-13). A silent socket is dropped (`socket`), and so is a socket
//! that cannot be closed in time (`multiplexer`). Transfers must make progress (`frame`, `transfer`).
//!
//! **Limits.** Every resource that a peer can consume is bounded: connections and handshakes (`swarm`,
//! `gate`), streams and their buffers (`multiplexer`), frames, unprocessed events (`event`), gossip
//! (`throttle`), outgoing messages (`outbox`) and requests (`bucket`). A peer is disconnected and temporarily
//! banned if it violates the framing, collects too many penalties ([`Network::demote`]), or has too low a
//! gossip score.
//!
//! **Honest load.** A sender stays within the limits that its receivers enforce (`pacing`, `gossip`), so that no load
//! makes honest nodes penalise each other. A gossip stream that fails anyway is replaced (`gossip_streams`).
//!
//! **Admission.** In a closed network, only members and allowlisted nodes get past the hello (`handshake`).
//! In an open network, nodes discover each other (`discovery`, `scope`), and a new node with an `invitation`
//! can download the `genesis`.
//!
//! **Duplicate identities.** This crate does not prevent two machines from using one network identity
//! (P2P-12). A second connection from the same peer replaces the first. The replacements are counted
//! (`health`), so that `synod doctor` can report them.

mod admission;
#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::print_stdout)]
mod attacks;
mod backpressure;
pub mod bucket;
mod config;
mod discovery;
pub mod disorder;
mod download;
mod driver;
mod endpoint;
mod error;
mod event;
mod frame;
pub mod fuzzing;
mod gate;
mod genesis;
#[cfg(test)]
mod golden;
mod gossip;
mod gossip_streams;
mod handle;
mod handshake;
mod health;
mod invitation;
mod key_proof;
mod kind;
mod link;
pub mod listen;
mod lock;
mod lookup;
mod memory;
mod metrics;
mod multiplexer;
mod name;
mod outbox;
mod pacing;
mod peers;
mod policy;
pub mod ports;
mod probe;
mod recent_messages;
mod request;
mod requester;
mod sample;
mod scope;
mod session;
mod session_end;
mod socket;
mod speeds;
mod stall_announcer;
mod stall_notice;
mod start;
mod streams;
mod swarm;
#[cfg(test)]
mod tests;
mod throttle;
#[doc(hidden)]
pub mod ticks;
mod transfer;
mod unsent_queries;

pub use config::{LearntPeer, MESSAGE_LIMIT, NetworkConfig, NetworkLimits, REQUEST_LIMIT, RESPONSE_LIMIT};
pub use discovery::AddressBook;
pub use download::Download;
pub use endpoint::Endpoint;
pub use error::{AddressError, GossipError, NetworkError, RequestError};
pub use event::{NetworkEvent, NetworkEvents, Reply};
pub use genesis::{FetchError, PeerProblem};
pub use handle::Network;
pub use health::LinkHealth;
pub use invitation::{Invitation, InvitationError};
pub use key_proof::KeyProof;
pub use kind::{Class, Demerit, GossipId, Subject, Topic, Verdict};
pub use link::{LinkInfo, PeerInfo};
pub use memory::memory_limit;
pub use name::{NetworkKey, PeerAddress, PeerName};
pub use policy::{AdmissionPolicy, Allowlist};
pub use scope::{Scope, interface_addresses};
pub use start::start;

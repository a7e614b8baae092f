//! The network: libp2p, behind types of our own. Only this crate names libp2p.
//!
//! This crate carries bytes and does not interpret them. There are three ways to reach other nodes:
//!
//! - **Gossip** ([`Network::gossip`]) carries batches of transactions and mined blocks to all nodes. The node
//!   judges each message ([`Network::report`]) before it is passed on.
//! - **Direct messages** ([`Network::send`]) go to one peer over one long-lived stream, in order and without
//!   an answer: votes, headers, locators, bodies. The queue to each peer is bounded. It drops transactions
//!   first and votes last.
//! - **Requests** ([`Network::request`]) ask one peer and get an answer, each on a stream of its own. They
//!   serve synchronisation.
//!
//! | on the wire | what |
//! |---|---|
//! | `/synod/<8 hex of genesis>/vote/3`, or `…/vote/1` with an older peer | the direct stream: a hello, a key proof (`handshake`), then frames (`frame`, `session`). Only the first carries [`Network::send_new`]. |
//! | `/synod/<8 hex of genesis>/sync/1`, `…/pool/1`, `…/members/1`, `…/readiness/1`, `…/membership/1`, `…/probe/1`, `…/peers/1`, `…/genesis/1` | one request and its answer, by [`Subject`] (`request`) |
//! | `/synod/<8 hex of genesis>/batch/1`, `…/block/1` | gossip topics (`gossip`) |
//!
//! **Rules.** Peers with another genesis are recognised by the protocols' names, or at the latest by the
//! hello, and are dropped with a line in the log. The node dials configured addresses, and those that a
//! committee's members signed ([`Network::learn`]). It repeats this with back-off (`peers`), and looks up
//! host names at each dial (`lookup`). Everything that a peer can make grow has a bound: connections and
//! handshakes (`swarm`, `gate`), streams and their buffers (`multiplexer`), frames, events that wait for the
//! node (`event`), gossip (`throttle`), outgoing messages (`outbox`), requests and questions (`bucket`). A
//! peer that breaks the framing is dropped and banned for a while. So is one that collects too many demerits
//! ([`Network::demote`]) or ruins its gossip score.
//!
//! In a closed network, only members and listed nodes get past the hello (`handshake`).
//!
//! In an open one, nodes learn of each other (`discovery`, `scope`), and a newcomer with an `invitation` gets the `genesis`.
//!
//! **Not built yet.** There is no alarm when two peers use one network identity (P2P-12): a second connection of the same
//! peer simply replaces the first.

mod admission;
#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::print_stdout)]
mod attacks;
#[doc(hidden)]
pub mod bucket;
mod config;
mod discovery;
#[doc(hidden)]
pub mod disorder;
mod driver;
mod endpoint;
mod error;
mod event;
mod frame;
mod gate;
mod genesis;
mod gossip;
mod handle;
mod handshake;
mod health;
mod invitation;
mod key_proof;
mod kind;
mod link;
#[doc(hidden)]
pub mod listen;
mod lookup;
mod memory;
mod metrics;
mod multiplexer;
mod name;
mod outbox;
mod peers;
mod policy;
pub mod ports;
mod probe;
mod request;
mod scope;
mod session;
mod session_end;
mod start;
mod streams;
mod swarm;
#[cfg(test)]
mod tests;
mod throttle;

pub use config::{LearntPeer, MESSAGE_LIMIT, NetworkConfig, NetworkLimits, REQUEST_LIMIT, RESPONSE_LIMIT};
pub use discovery::AddressBook;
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
pub use name::{NetworkKey, PeerAddress, PeerName};
pub use policy::{AdmissionPolicy, Allowlist};
pub use scope::{Scope, interface_addresses};
pub use start::start;

/// The earlier name of [`AdmissionPolicy`].
#[deprecated(note = "use `AdmissionPolicy`")]
pub type Door = AdmissionPolicy;
/// The earlier name of [`Allowlist`].
#[deprecated(note = "use `Allowlist`")]
pub type Guests = Allowlist;
/// The earlier name of [`KeyProof`].
#[deprecated(note = "use `KeyProof`")]
pub type Pass = KeyProof;

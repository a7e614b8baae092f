//! The error types of the network crate. Their messages tell the user what to do next.

use libp2p::swarm::DialError;
use std::net::SocketAddr;

/// The network could not start.
#[derive(Debug, thiserror::Error)]
pub enum NetworkError {
    /// The listen address is in use, or not an address of this machine.
    #[error("cannot listen on {address}: {reason}; free the port or choose another one for p2p")]
    Listen {
        /// The address from the configuration.
        address: SocketAddr,
        /// The system's error.
        reason: String,
    },
    /// The configuration contradicts itself.
    #[error("the network configuration is invalid: {0}")]
    Configuration(String),
}

/// The error for text that is not a valid peer id or address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// The text is not a libp2p peer id.
    #[error("{0:?} is not a peer id; one looks like 12D3KooW… and is printed when a node starts")]
    NotAName(String),
    /// The peer id is not derived from an ed25519 key.
    #[error("{0:?} does not name an ed25519 key; Synod's peers have ids that begin with 12D3KooW")]
    NotEd25519(String),
    /// The text is not a peer's multiaddress.
    #[error("{0:?} is not a peer address; write /ip4/ADDRESS/tcp/PORT/p2p/PEER (or /ip6/…, /dns4/NAME/…)")]
    NotAnAddress(String),
    /// The text is not a valid host and port.
    #[error(
        "{0:?} is not an address of a node; write HOST:PORT, such as 203.0.113.5:30300 or paris.example:30300"
    )]
    NotAnEndpoint(String),
    /// The multiaddress does not end with a peer id.
    #[error("{0:?} does not end in /p2p/PEER; add the peer's id, which it prints when it starts")]
    NoName(String),
}

/// The reason why a gossip message was not published.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum GossipError {
    /// The message is longer than the topic allows.
    #[error("the message has {bytes} bytes, and this topic allows at most {limit}")]
    TooLarge {
        /// The message's length.
        bytes: usize,
        /// The maximum message length of the topic.
        limit: usize,
    },
    /// The network's queue is full; the message was dropped and counted.
    #[error("the network is busy; the message was dropped, send it again later")]
    Busy,
    /// The network has been shut down.
    #[error("the network has been shut down")]
    Stopped,
}

/// The reason why a request to a peer failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// The peer is not connected.
    #[error("not connected to the peer; ask another one")]
    NotConnected,
    /// The peer does not support this request protocol, because it runs an older release.
    #[error("the peer does not answer such requests; it may run an older release")]
    Unsupported,
    /// The request is too long.
    #[error("the request has {bytes} bytes, and at most {limit} are allowed")]
    TooLarge {
        /// The request's length.
        bytes: usize,
        /// The maximum request length.
        limit: usize,
    },
    /// The peer is rate-limiting this node, or is serving too many other requests.
    #[error("the peer is busy or limits this node's requests; wait, or ask another one")]
    Busy,
    /// The peer rejected the request.
    #[error("the peer refused the request; ask another one")]
    Refused,
    /// No response arrived before the timeout.
    #[error("the peer did not answer in time; ask another one")]
    TimedOut,
    /// The response violated the protocol (too long, or an unknown status), or the stream ended early.
    #[error("the peer's response was invalid: {0}")]
    Broken(String),
    /// The network has been shut down.
    #[error("the network has been shut down")]
    Stopped,
}

/// The dial problem of a peer that accepted the connection, and closed it before a session began.
pub(super) const CLOSED_AFTER_DIAL: &str = "it closed the connection, and may have too many peers";

/// Returns a short description of why a dial failed.
pub(super) fn dial_problem(error: &DialError) -> String {
    match error {
        DialError::WrongPeerId { .. } => "another node answers there".to_owned(),
        DialError::NoAddresses => "its host name was not found".to_owned(),
        DialError::Transport(errors) if !errors.is_empty() => {
            let mut causes: Vec<_> = errors.iter().map(|(_, error)| root_cause(error)).collect();
            causes.sort();
            causes.dedup();
            causes.join("; ")
        }
        error => root_cause(error),
    }
}

/// Returns the message of the innermost error, because libp2p's wrapper errors do not print their cause.
pub(super) fn root_cause(error: &dyn std::error::Error) -> String {
    std::iter::successors(Some(error), |error| (*error).source()).last().unwrap_or(error).to_string()
}

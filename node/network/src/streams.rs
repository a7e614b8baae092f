//! A libp2p behaviour that opens and accepts substreams, and hands them to ordinary async tasks for reading
//! and writing.
//!
//! This mechanism carries both direct messages and requests. An unwanted stream is reset before any of it is
//! read, and a task applies back-pressure simply by not reading. libp2p's own behaviours do not fit:
//!
//! - `libp2p-stream` is an alpha release, dials peers on its own, and silently drops accepted streams when
//!   its queue is full.
//! - `request-response` decodes a whole request before the node can reject it, ties the response to the
//!   swarm's task, and does not cover direct messages.
//!
//! The side that dialled immediately opens the connection's single direct stream; further direct streams are
//! reset. Each request opens its own stream, and at most [`OPENING_LIMIT`] streams may be opening on one
//! connection.

use super::kind::{Subject, versioned_name};
use super::transfer::stall_limit;
use alloy_primitives::B256;
use libp2p::core::transport::PortUse;
use libp2p::core::upgrade::{InboundUpgrade, OutboundUpgrade, UpgradeInfo};
use libp2p::core::{Endpoint, Multiaddr};
use libp2p::swarm::handler::{
    ConnectionEvent, ConnectionHandler, ConnectionHandlerEvent, DialUpgradeError, FullyNegotiatedInbound,
    FullyNegotiatedOutbound, SubstreamProtocol,
};
use libp2p::swarm::{
    ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, NotifyHandler, StreamUpgradeError, THandler,
    THandlerInEvent, THandlerOutEvent, ToSwarm,
};
use libp2p::{PeerId, Stream, StreamProtocol};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::{Ready, ready};

use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::oneshot;

/// How many request streams may wait to be opened on one connection.
const OPENING_LIMIT: usize = 16;
/// How long a peer may take to agree on the protocol of a new stream.
const NEGOTIATION_TIMEOUT: Duration = Duration::from_secs(10);

/// The libp2p protocol names of one network.
#[derive(Clone, Debug)]
pub(super) struct Names {
    /// The protocol name of the direct message stream.
    pub(super) direct: StreamProtocol,
    /// The protocol name for each kind of request.
    pub(super) requests: Vec<(Subject, StreamProtocol)>,
}

impl Names {
    /// Builds the protocol names for the network with this genesis hash.
    pub(super) fn of(genesis: &B256) -> Self {
        let name = |name| StreamProtocol::try_from_owned(name).expect("a wire name begins with a slash");
        let requests = Subject::ALL.map(|subject| (subject, name(subject.name(genesis)))).to_vec();
        Self { direct: name(versioned_name(genesis, "vote", 3)), requests }
    }

    fn request_protocol(&self, subject: Subject) -> StreamProtocol {
        let found = self.requests.iter().find(|(named, _)| *named == subject);
        found.map(|(_, name)| name.clone()).expect("every subject has a name")
    }
}

/// An event that the stream behaviour reports to the network driver.
#[derive(Debug)]
pub(super) enum StreamEvent {
    /// The connection's long-lived stream for direct (non-gossip) messages is open.
    Direct { peer: PeerId, connection: ConnectionId, stream: Stream },
    /// The direct stream could not be opened. `has_refused` is true if protocol negotiation failed, which
    /// means that the peer has another genesis, or does not run a supported release of Synod.
    Foreign { peer: PeerId, connection: ConnectionId, has_refused: bool },
    /// The peer has opened a stream for a request.
    Request { peer: PeerId, subject: Subject, stream: Stream },
}

/// The channel that delivers a newly opened request stream. It delivers `None` if the peer does not support
/// the protocol, and is dropped on any other failure.
type Waiter = oneshot::Sender<Option<Stream>>;

/// A request stream to open.
#[derive(Debug)]
pub(super) struct Opening {
    pub(super) subject: Subject,
    pub(super) waiter: Waiter,
}

/// The libp2p behaviour that passes streams between the driver and the connection handlers.
pub(super) struct Streams {
    names: Names,
    queue: VecDeque<ToSwarm<StreamEvent, Opening>>,
}

impl Streams {
    pub(super) fn new(names: Names) -> Self {
        Self { names, queue: VecDeque::new() }
    }

    /// Opens a request stream on this connection.
    pub(super) fn open(&mut self, peer_id: PeerId, connection: ConnectionId, opening: Opening) {
        let handler = NotifyHandler::One(connection);
        self.queue.push_back(ToSwarm::NotifyHandler { peer_id, handler, event: opening });
    }
}

impl NetworkBehaviour for Streams {
    type ConnectionHandler = Handler;
    type ToSwarm = StreamEvent;

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(Handler::new(self.names.clone(), false))
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        Ok(Handler::new(self.names.clone(), true))
    }

    fn on_swarm_event(&mut self, _: FromSwarm) {}

    fn on_connection_handler_event(
        &mut self,
        peer: PeerId,
        connection: ConnectionId,
        event: THandlerOutEvent<Self>,
    ) {
        self.queue.push_back(ToSwarm::GenerateEvent(match event {
            Opened::Direct { stream } => StreamEvent::Direct { peer, connection, stream },
            Opened::Foreign { has_refused } => StreamEvent::Foreign { peer, connection, has_refused },
            Opened::Request(subject, stream) => StreamEvent::Request { peer, subject, stream },
        }));
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        self.queue.pop_front().map_or(Poll::Pending, Poll::Ready)
    }
}

/// An event that a connection handler reports when a stream was opened or failed to open.
#[derive(Debug)]
pub(super) enum Opened {
    Direct { stream: Stream },
    Foreign { has_refused: bool },
    Request(Subject, Stream),
}

/// The purpose of an outbound stream.
pub(super) enum Purpose {
    Direct,
    Request(Opening),
}

/// Handles the streams of one connection.
pub(super) struct Handler {
    names: Names,
    /// Whether the connection's single stream for direct (non-gossip) messages is open or being opened.
    direct_taken: bool,
    /// How many streams are being opened.
    opening: usize,
    queue: VecDeque<ConnectionHandlerEvent<Offer, Purpose, Opened>>,
}

impl Handler {
    fn new(names: Names, dialler: bool) -> Self {
        let mut handler = Self { names, direct_taken: dialler, opening: 0, queue: VecDeque::new() };
        if dialler {
            handler.request_stream(Purpose::Direct);
        }
        handler
    }

    fn request_stream(&mut self, purpose: Purpose) {
        let names = match &purpose {
            Purpose::Direct => vec![self.names.direct.clone()],
            Purpose::Request(opening) => vec![self.names.request_protocol(opening.subject)],
        };
        let time_limit = match &purpose {
            Purpose::Direct => NEGOTIATION_TIMEOUT,
            Purpose::Request(opening) => stall_limit(opening.subject, NEGOTIATION_TIMEOUT),
        };
        let protocol = SubstreamProtocol::new(Offer(names), purpose).with_timeout(time_limit);
        self.opening += 1;
        self.queue.push_back(ConnectionHandlerEvent::OutboundSubstreamRequest { protocol });
    }

    fn notify_behaviour(&mut self, opened: Opened) {
        self.queue.push_back(ConnectionHandlerEvent::NotifyBehaviour(opened));
    }

    fn on_inbound_stream(&mut self, stream: Stream, name: &StreamProtocol) {
        let asked = self.names.requests.iter().find(|(_, request)| request == name);
        if let Some((subject, _)) = asked {
            self.notify_behaviour(Opened::Request(*subject, stream));
        } else if !self.direct_taken {
            self.direct_taken = true;
            self.notify_behaviour(Opened::Direct { stream });
        }
        // A second direct stream would give the peer two sessions. It is dropped here without reading it.
    }

    fn on_outbound_stream(&mut self, stream: Stream, purpose: Purpose) {
        self.opening -= 1;
        match purpose {
            Purpose::Direct => self.notify_behaviour(Opened::Direct { stream }),
            // The request may have been given up. Dropping the stream then resets it.
            Purpose::Request(opening) => drop(opening.waiter.send(Some(stream))),
        }
    }

    fn on_open_error(&mut self, purpose: Purpose, error: &StreamUpgradeError<Infallible>) {
        self.opening -= 1;
        match purpose {
            Purpose::Direct => {
                tracing::debug!(%error, "the direct stream could not be opened");
                self.notify_behaviour(Opened::Foreign {
                    has_refused: matches!(error, StreamUpgradeError::NegotiationFailed),
                });
            }
            Purpose::Request(opening) if matches!(error, StreamUpgradeError::NegotiationFailed) => {
                drop(opening.waiter.send(None));
            }
            Purpose::Request(_) => {}
        }
    }
}

impl ConnectionHandler for Handler {
    type FromBehaviour = Opening;
    type ToBehaviour = Opened;
    type InboundProtocol = Offer;
    type OutboundProtocol = Offer;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = Purpose;

    fn listen_protocol(&self) -> SubstreamProtocol<Offer> {
        let requests = self.names.requests.iter().map(|(_, name)| name.clone());
        SubstreamProtocol::new(
            Offer(std::iter::once(self.names.direct.clone()).chain(requests).collect()),
            (),
        )
    }

    /// Keeps idle connections open, because only the driver decides when a connection ends.
    fn connection_keep_alive(&self) -> bool {
        true
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ConnectionHandlerEvent<Offer, Purpose, Opened>> {
        self.queue.pop_front().map_or(Poll::Pending, Poll::Ready)
    }

    fn on_behaviour_event(&mut self, opening: Opening) {
        if self.opening < OPENING_LIMIT {
            self.request_stream(Purpose::Request(opening));
        }
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<Offer, Offer, (), Purpose>) {
        match event {
            ConnectionEvent::FullyNegotiatedInbound(FullyNegotiatedInbound { protocol, .. }) => {
                self.on_inbound_stream(protocol.0, &protocol.1);
            }
            ConnectionEvent::FullyNegotiatedOutbound(FullyNegotiatedOutbound { protocol, info }) => {
                self.on_outbound_stream(protocol.0, info);
            }
            ConnectionEvent::DialUpgradeError(DialUpgradeError { info, error }) => {
                self.on_open_error(info, &error);
            }
            _ => {}
        }
    }
}

/// An upgrade that only agrees on a protocol name. Its output is the raw stream and the name.
#[derive(Clone, Debug)]
pub(super) struct Offer(Vec<StreamProtocol>);

impl UpgradeInfo for Offer {
    type Info = StreamProtocol;
    type InfoIter = std::vec::IntoIter<StreamProtocol>;

    fn protocol_info(&self) -> Self::InfoIter {
        self.0.clone().into_iter()
    }
}

impl InboundUpgrade<Stream> for Offer {
    type Output = (Stream, StreamProtocol);
    type Error = Infallible;
    type Future = Ready<Result<Self::Output, Infallible>>;

    fn upgrade_inbound(self, stream: Stream, name: StreamProtocol) -> Self::Future {
        ready(Ok((stream, name)))
    }
}

impl OutboundUpgrade<Stream> for Offer {
    type Output = (Stream, StreamProtocol);
    type Error = Infallible;
    type Future = Ready<Result<Self::Output, Infallible>>;

    fn upgrade_outbound(self, stream: Stream, name: StreamProtocol) -> Self::Future {
        ready(Ok((stream, name)))
    }
}

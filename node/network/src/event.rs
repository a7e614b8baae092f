//! The events that the network sends to the node, and the bounded channel that carries them.
//!
//! The channel limits the number of events, and three budgets limit their total size: one for direct messages
//! from trusted (configured or reserved) peers, one for direct messages from untrusted peers, and one for
//! gossip. Each budget for direct messages has separate shares for short and long messages.
//!
//! If there is no capacity for a direct message, reading from its stream pauses, which puts back-pressure on
//! the sender. If there is no capacity for gossip, it is dropped and counted, transactions before blocks
//! (P2P-8). The events of one peer arrive in order: `Connected`, the peer's messages as they were sent, and
//! `Disconnected`.
//!
//! The node may handle direct messages on the task that reads them, bypassing the channel
//! ([`NetworkEvents::take_directly`]). This saves one thread hand-off per vote. To preserve the order, the
//! fast path is used only while no event from the same sender is queued or being handled.

use super::config::KIB;
use super::kind::{GossipId, Subject, Topic};
use super::name::PeerName;
use alloy_primitives::Bytes;
use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use tokio::sync::mpsc::{self, error::TrySendError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

/// The size up to which a direct peer message counts as short, such as a vote or a header. Short messages
/// have their own memory budget, so that long messages cannot delay them.
const SHORT: usize = 64 * KIB;

/// An event that the network delivers to the node.
#[derive(Debug)]
pub enum NetworkEvent {
    /// A peer on the same chain has connected and completed the handshake. Its messages follow this event.
    Connected {
        /// The peer that connected.
        peer: PeerName,
        /// The remote address of the connection, which may belong to a proxy.
        address: SocketAddr,
        /// True if this node dialled the connection.
        outbound: bool,
    },
    /// A peer has disconnected.
    Disconnected {
        /// The peer that disconnected.
        peer: PeerName,
    },
    /// A gossiped message. It is relayed only if the node validates it and passes the verdict to
    /// [`Network::report`](super::Network::report).
    Gossip {
        /// The id with which the node reports the message's validation result.
        id: GossipId,
        /// The message's gossip topic.
        topic: Topic,
        /// The peer that relayed the message, which need not be its author.
        from: PeerName,
        /// The bytes of the gossiped message.
        data: Bytes,
    },
    /// A message that a peer sent directly to this node.
    Message {
        /// The peer that sent the message.
        from: PeerName,
        /// The bytes of the message.
        data: Bytes,
    },
    /// A peer's request, which the node should respond to.
    Request {
        /// The peer that sent the request.
        from: PeerName,
        /// The request protocol that the peer used.
        subject: Subject,
        /// The body of the request.
        data: Bytes,
        /// The handle for sending the response.
        reply: Reply,
    },
}

/// A handle for responding to a request. Dropping the handle rejects the request.
#[derive(Debug)]
pub struct Reply(oneshot::Sender<Bytes>);

impl Reply {
    pub(super) fn new() -> (Self, oneshot::Receiver<Bytes>) {
        let (sender, receiver) = oneshot::channel();
        (Self(sender), receiver)
    }

    /// Sends the response. If it exceeds [`RESPONSE_LIMIT`](super::RESPONSE_LIMIT) bytes, the request is
    /// rejected instead.
    pub fn send(self, answer: Bytes) {
        // The peer may have disconnected.
        let _ = self.0.send(answer);
    }

    /// Rejects the request.
    pub fn refuse(self) {}
}

/// A callback that may handle a direct message on the task that read it. It returns true if it handled the
/// message.
type Shortcut = Box<dyn Fn(PeerName, &Bytes) -> bool + Send + Sync>;

/// The receiving end of the network's event channel.
pub struct NetworkEvents {
    receiver: mpsc::Receiver<Delivery>,
    shortcut: Arc<OnceLock<Shortcut>>,
    /// A guard that counts the most recently returned event as in progress, until the next event is
    /// requested.
    last: Option<Waits>,
}

impl fmt::Debug for NetworkEvents {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("NetworkEvents").finish_non_exhaustive()
    }
}

impl NetworkEvents {
    /// Installs a callback that can handle direct peer messages without the event queue.
    ///
    /// To preserve message order, `take` sees a message only if no earlier event from the same peer is
    /// pending. If `take` returns true, the message is not queued. It runs on the network's tasks, so it must
    /// not block, and should leave slow work to the queue's consumer.
    pub fn take_directly(&self, take: impl Fn(PeerName, &Bytes) -> bool + Send + Sync + 'static) {
        // Only the first call counts.
        let _ = self.shortcut.set(Box::new(take));
    }

    /// Waits for the next event. Returns `None` once the network has shut down and all events have been read.
    pub async fn recv(&mut self) -> Option<NetworkEvent> {
        self.last = None;
        let delivery = self.receiver.recv().await?;
        Some(self.unwrap_delivery(delivery))
    }

    /// Returns the next event if one is ready, without waiting.
    pub fn try_recv(&mut self) -> Option<NetworkEvent> {
        self.last = None;
        let delivery = self.receiver.try_recv().ok()?;
        Some(self.unwrap_delivery(delivery))
    }

    /// Blocks the calling thread until the next event. Returns `None` once the network has shut down and all
    /// events have been read.
    pub fn blocking_recv(&mut self) -> Option<NetworkEvent> {
        self.last = None;
        let delivery = self.receiver.blocking_recv()?;
        Some(self.unwrap_delivery(delivery))
    }

    fn unwrap_delivery(&mut self, delivery: Delivery) -> NetworkEvent {
        self.last = delivery.waits;
        delivery.event
    }
}

/// Counts the events from one peer that are queued or being handled.
#[derive(Clone, Debug, Default)]
pub(super) struct Waiting(Arc<AtomicUsize>);

impl Waiting {
    fn track_event(&self) -> Waits {
        self.0.fetch_add(1, Ordering::AcqRel);
        Waits(Self::clone(self))
    }

    fn is_empty(&self) -> bool {
        self.0.load(Ordering::Acquire) == 0
    }
}

/// A guard that counts one event in its peer's `Waiting` counter until the guard is dropped.
#[derive(Debug)]
struct Waits(Waiting);

impl Drop for Waits {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::AcqRel);
    }
}

/// A queued event with its permit from a byte budget. The permit is released when the node receives the
/// event.
#[derive(Debug)]
struct Delivery {
    event: NetworkEvent,
    _share: Option<OwnedSemaphorePermit>,
    waits: Option<Waits>,
}

/// The sending end of the network's event channel.
#[derive(Clone)]
pub(super) struct EventSender {
    sender: mpsc::Sender<Delivery>,
    gossip: Arc<Semaphore>,
    shortcut: Arc<OnceLock<Shortcut>>,
}

/// Limits the memory of direct messages that were received but not yet processed. Trusted and untrusted peers
/// each have one such budget.
///
/// Memory is reserved as soon as a peer announces a frame's length. Short messages have a separate share, so
/// a peer that announces a long frame and then stalls does not delay votes. The short share is large enough
/// for one stalled frame on every connection.
#[derive(Clone, Debug)]
pub(super) struct Budget {
    short: Arc<Semaphore>,
    long: Arc<Semaphore>,
}

impl Budget {
    pub(super) fn new(bytes: usize) -> Self {
        Self { short: Arc::new(Semaphore::new(bytes / 4)), long: Arc::new(Semaphore::new(bytes)) }
    }

    /// Waits until the budget has capacity for a frame of `length` bytes, and reserves it.
    pub(super) async fn take(&self, length: usize) -> OwnedSemaphorePermit {
        let share = if length <= SHORT { &self.short } else { &self.long };
        let bytes = u32::try_from(length).expect("a frame is at most a few MiB");
        let taken = Arc::clone(share).acquire_many_owned(bytes).await;
        taken.expect("the budget is never closed")
    }
}

/// The error returned when the node has dropped the event receiver.
#[derive(Debug)]
pub(super) struct NodeGone;

impl EventSender {
    pub(super) fn new(events: usize, gossip_bytes: usize) -> (Self, NetworkEvents) {
        let (sender, receiver) = mpsc::channel(events.max(8));
        let gossip = Arc::new(Semaphore::new(gossip_bytes));
        let shortcut = Arc::default();
        let events = NetworkEvents { receiver, shortcut: Arc::clone(&shortcut), last: None };
        (Self { sender, gossip, shortcut }, events)
    }

    /// Queues an event, waiting while the channel is full. The wait puts back-pressure on the peer's stream.
    pub(super) async fn deliver(
        &self,
        event: NetworkEvent,
        waiting: Option<&Waiting>,
    ) -> Result<(), NodeGone> {
        self.send(event, None, waiting).await
    }

    /// Delivers a peer's direct message to the node: through the callback of `take_directly` if possible, and
    /// otherwise through the event queue. `share` is the memory reservation for the message.
    pub(super) async fn deliver_message(
        &self,
        from: PeerName,
        data: Bytes,
        share: OwnedSemaphorePermit,
        waiting: &Waiting,
    ) -> Result<(), NodeGone> {
        let is_taken = waiting.is_empty() && self.shortcut.get().is_some_and(|take| take(from, &data));
        if is_taken {
            return Ok(());
        }
        self.send(NetworkEvent::Message { from, data }, Some(share), Some(waiting)).await
    }

    async fn send(
        &self,
        event: NetworkEvent,
        share: Option<OwnedSemaphorePermit>,
        waiting: Option<&Waiting>,
    ) -> Result<(), NodeGone> {
        let waits = waiting.map(Waiting::track_event);
        self.sender.send(Delivery { event, _share: share, waits }).await.map_err(|_| NodeGone)
    }

    /// Queues an event without waiting, and returns false if the channel is full or closed. Used during
    /// shutdown.
    pub(super) fn try_deliver(&self, event: NetworkEvent) -> bool {
        self.sender.try_send(Delivery { event, _share: None, waits: None }).is_ok()
    }

    /// Queues a gossiped message if there is capacity for its topic. Returns false if the message was
    /// dropped.
    pub(super) fn offer_gossip(&self, id: GossipId, data: Bytes) -> bool {
        let topic = id.topic;
        let crowded = self.sender.capacity() < self.sender.max_capacity() / 4;
        if crowded && topic == Topic::Transactions {
            return false;
        }
        let bytes = u32::try_from(data.len()).unwrap_or(u32::MAX);
        let Ok(share) = Arc::clone(&self.gossip).try_acquire_many_owned(bytes) else {
            return false;
        };
        let event = NetworkEvent::Gossip { id, topic, from: id.from, data };
        match self.sender.try_send(Delivery { event, _share: Some(share), waits: None }) {
            Ok(()) => true,
            Err(TrySendError::Full(_) | TrySendError::Closed(_)) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(topic: Topic) -> GossipId {
        GossipId { topic, content: [0; 32], from: PeerName::from_bytes([1; 32]) }
    }

    #[tokio::test]
    async fn p2p_8_a_filling_event_queue_drops_transaction_gossip_before_block_gossip() {
        let (to_node, mut events) = EventSender::new(8, 1000);
        let taken =
            |topic| (0..20).filter(|_| to_node.offer_gossip(id(topic), Bytes::from_static(b"x"))).count();
        assert_eq!(taken(Topic::Transactions), 7);
        assert_eq!(taken(Topic::Blocks), 1);
        assert!(events.recv().await.is_some());
        assert!(!to_node.offer_gossip(id(Topic::Transactions), Bytes::new()));
        assert!(to_node.offer_gossip(id(Topic::Blocks), Bytes::new()));
    }

    #[tokio::test]
    async fn p2p_8_long_frames_that_stall_hold_up_no_short_ones() {
        let budget = Budget::new(1024 * KIB);
        let _stalled = budget.take(1024 * KIB).await;
        let short = budget.take(SHORT).await;
        let long = tokio::time::timeout(std::time::Duration::ZERO, budget.take(SHORT + 1)).await;
        assert!(long.is_err(), "the long frames' share is used up");
        drop(short);
    }

    #[tokio::test]
    async fn p2p_8_waiting_gossip_is_bounded_in_bytes_until_the_node_takes_it() {
        let (to_node, mut events) = EventSender::new(100, 1000);
        let offer = || to_node.offer_gossip(id(Topic::Blocks), vec![0; 600].into());
        assert!(offer());
        assert!(!offer());
        assert!(events.recv().await.is_some());
        assert!(offer());
    }

    /// Creates an event channel with a callback that intercepts each message whose first byte is below 10.
    /// Also returns the list in which the callback records those bytes.
    fn with_shortcut() -> (EventSender, NetworkEvents, Arc<std::sync::Mutex<Vec<u8>>>) {
        let (to_node, events) = EventSender::new(8, 1000);
        let taken = Arc::<std::sync::Mutex<Vec<u8>>>::default();
        let kept = Arc::clone(&taken);
        events.take_directly(move |_, data| {
            let is_short = data[0] < 10;
            if is_short {
                kept.lock().unwrap().push(data[0]);
            }
            is_short
        });
        (to_node, events, taken)
    }

    async fn deliver_number(to_node: &EventSender, number: u8, waiting: &Waiting) {
        let share = Budget::new(1024).take(1).await;
        let data = Bytes::copy_from_slice(&[number]);
        to_node.deliver_message(PeerName::from_bytes([1; 32]), data, share, waiting).await.unwrap();
    }

    #[tokio::test]
    async fn a_message_that_bypasses_the_queue_never_overtakes_earlier_ones_of_its_sender() {
        let (to_node, mut events, taken) = with_shortcut();
        let waiting = Waiting::default();
        let other = Waiting::default();
        deliver_number(&to_node, 1, &waiting).await;
        deliver_number(&to_node, 20, &waiting).await;
        deliver_number(&to_node, 2, &waiting).await;
        deliver_number(&to_node, 3, &other).await;
        assert_eq!(*taken.lock().unwrap(), [1, 3], "2 waits behind 20, but the other sender's 3 does not");
        for number in [20, 2] {
            let event = events.recv().await;
            let is_next = matches!(&event, Some(NetworkEvent::Message { data, .. }) if data[0] == number);
            assert!(is_next, "{event:?}");
            deliver_number(&to_node, number + 1, &waiting).await;
        }
        assert_eq!(*taken.lock().unwrap(), [1, 3], "the node may still be handling the last event");
        for number in [21, 3] {
            let event = events.recv().await;
            let is_next = matches!(&event, Some(NetworkEvent::Message { data, .. }) if data[0] == number);
            assert!(is_next, "{event:?}");
        }
        assert!(events.try_recv().is_none());
        deliver_number(&to_node, 4, &waiting).await;
        assert_eq!(*taken.lock().unwrap(), [1, 3, 4]);
    }
}

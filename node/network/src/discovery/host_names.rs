//! The host names that peers have announced for themselves, such as dynamic DNS names.
//!
//! A name is never dialled as such. While its peer is disconnected, the name is resolved again and again, and
//! the results enter the address book as if the peer had just advertised them. Every result is therefore checked
//! against the scope in which the peer announced the name, and counts against the quotas of the same source.

use std::net::SocketAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::address::{EXPIRY, Origin};
use crate::{Endpoint, PeerName};

/// The maximum number of stored host names.
pub(super) const CAPACITY: usize = 256;
/// The maximum number of stored host names from one source.
pub(super) const PER_SOURCE: usize = 16;
/// The time between two lookups of the same name.
const LOOKUP_PAUSE: Duration = Duration::from_secs(10);

/// A host name at which a peer claims to listen.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct HostName {
    pub(super) peer: PeerName,
    #[serde(with = "as_text")]
    pub(super) endpoint: Endpoint,
    pub(super) origin: Origin,
    /// The permitted results of the last successful lookup, in ascending order.
    pub(super) sockets: Vec<SocketAddr>,
    #[serde(skip)]
    lookup_at: Duration,
    /// The time since which the peer has been disconnected while this node was online.
    #[serde(skip)]
    missing_since: Option<Duration>,
}

/// The stored host names, the oldest first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct HostNames(Vec<HostName>);

impl HostName {
    pub(super) fn new(
        peer: PeerName,
        endpoint: Endpoint,
        origin: Origin,
        mut sockets: Vec<SocketAddr>,
    ) -> Self {
        sockets.sort();
        Self { peer, endpoint, origin, sockets, lookup_at: Duration::ZERO, missing_since: None }
    }

    fn is(&self, peer: PeerName, endpoint: &Endpoint) -> bool {
        self.peer == peer && self.endpoint == *endpoint
    }
}

impl HostNames {
    pub(super) fn iter(&self) -> impl Iterator<Item = &HostName> {
        self.0.iter()
    }

    /// Stores or updates a name. A new name that exceeds a limit replaces the oldest name that does not
    /// satisfy `is_proven`. If there is no such name, the new name is dropped.
    pub(super) fn add(&mut self, new: HostName, is_proven: impl Fn(&HostName) -> bool) {
        if new.endpoint.scope() < Some(new.origin.scope) {
            return;
        }
        let known = self.0.iter().position(|known| known.is(new.peer, &new.endpoint));
        if let Some(known) = known.filter(|known| self.0[*known].origin.source == new.origin.source) {
            self.0[known] = new;
            return;
        }
        self.0.retain(|known| !known.is(new.peer, &new.endpoint));
        let has_same_source = |known: &HostName| known.origin.source == new.origin.source;
        let is_source_full = self.0.iter().filter(|known| has_same_source(known)).count() >= PER_SOURCE;
        if is_source_full || self.0.len() >= CAPACITY {
            let is_replaceable =
                |known: &HostName| (has_same_source(known) || !is_source_full) && !is_proven(known);
            let Some(replaced) = self.0.iter().position(is_replaceable) else { return };
            self.0.remove(replaced);
        }
        self.0.push(new);
    }

    /// Removes the names of `peer` that do not satisfy `is_announced`.
    pub(super) fn retain_announced(&mut self, peer: PeerName, is_announced: impl Fn(&Endpoint) -> bool) {
        self.0.retain(|known| known.peer != peer || is_announced(&known.endpoint));
    }

    /// Picks the name that has waited longest for a lookup, among those whose peer satisfies `is_missing`.
    pub(super) fn take_due(
        &mut self,
        now: Duration,
        is_missing: impl Fn(&PeerName) -> bool,
    ) -> Option<&HostName> {
        let due = self.0.iter_mut().filter(|known| known.lookup_at <= now && is_missing(&known.peer));
        let next = due.min_by_key(|known| known.lookup_at)?;
        next.lookup_at = now + LOOKUP_PAUSE;
        Some(next)
    }

    /// Records the result of a lookup, and returns the name's origin. Removes the name instead if its peer has
    /// been missing for [`EXPIRY`] while this node was online.
    pub(super) fn record_lookup_result(
        &mut self,
        result: &Resolved,
        now: Duration,
        is_online: bool,
    ) -> Option<Origin> {
        let index = self.0.iter().position(|known| known.is(result.peer, &result.endpoint))?;
        let known = &mut self.0[index];
        known.missing_since = if is_online { known.missing_since.or(Some(now)) } else { None };
        if known.missing_since.is_some_and(|since| now >= since + EXPIRY) {
            self.0.remove(index);
            return None;
        }
        if !result.sockets.is_empty() {
            known.sockets.clone_from(&result.sockets);
            known.sockets.sort();
        }
        Some(known.origin)
    }
}

/// The result of looking up a peer's host name.
#[derive(Debug)]
pub(super) struct Resolved {
    pub(super) peer: PeerName,
    pub(super) endpoint: Endpoint,
    /// The addresses found, which are none if the lookup failed.
    pub(super) sockets: Vec<SocketAddr>,
}

mod as_text {
    use serde::{Deserialize, Deserializer, Serializer, de};

    use crate::Endpoint;

    pub(super) fn serialize<S: Serializer>(endpoint: &Endpoint, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&endpoint.to_string())
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Endpoint, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}

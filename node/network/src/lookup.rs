//! Resolves peers' host names with the system resolver, anew for each dial.
//!
//! Configured addresses are dialled as given. Addresses that a member announces are filtered, so that a
//! Byzantine member cannot direct this node to services on the local machine or to cloud services at
//! link-local addresses. A public host name may never resolve to a link-local address either, because the
//! name may come from an invitation.

use super::endpoint::Endpoint;
use super::lock::lock;
use super::recent_messages::RecentMessages;
use super::scope::Scope;
use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// The maximum number of socket addresses dialled for one peer.
const SOCKETS: usize = 8;
/// The maximum number of socket addresses dialled for a configured peer. The limit is high because joining
/// again with a newer invitation code adds addresses for the same peer.
const CONFIGURED_SOCKETS: usize = 64;

/// The future result of a DNS lookup.
type Answer = Pin<Box<dyn Future<Output = io::Result<Vec<SocketAddr>>> + Send>>;

/// The origin of a peer's address, which determines the IP ranges that may be dialled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Source {
    /// The operator configured the address.
    Configuration,
    /// An untrusted peer in the given network scope advertised the address as its own.
    Peer(Scope),
    /// A committee member announced the address as its own.
    Member {
        /// True if the member runs on this machine.
        is_near: bool,
    },
}

impl Source {
    /// Returns a stricter address source for a committee member on another machine, under which only its
    /// public addresses are dialled. A non-voting node uses it if all its peers are public, so that they
    /// cannot make it dial into its private network.
    pub(super) fn restricted_to_public(self) -> Self {
        if self == (Self::Member { is_near: false }) { Self::Peer(Scope::Public) } else { self }
    }

    /// Returns true if `socket` may be dialled when it comes from this source.
    fn allows(self, socket: SocketAddr) -> bool {
        match self {
            Self::Configuration => true,
            Self::Peer(scope) => scope.may_share(socket),
            Self::Member { is_near } => {
                is_dialable_ip(socket.ip()) && (is_near || !socket.ip().to_canonical().is_loopback())
            }
        }
    }
}

fn is_dialable_ip(ip: IpAddr) -> bool {
    match ip.to_canonical() {
        IpAddr::V4(ip) => {
            !(ip.is_unspecified() || ip.is_link_local() || ip.is_multicast() || ip.is_broadcast())
        }
        IpAddr::V6(ip) => !(ip.is_unspecified() || ip.is_unicast_link_local() || ip.is_multicast()),
    }
}

/// A DNS resolver, which tests can replace.
#[derive(Clone)]
pub(super) struct Lookup {
    resolve: Arc<dyn Fn(String, u16) -> Answer + Send + Sync>,
    logged: Arc<Mutex<RecentMessages>>,
}

impl Lookup {
    /// Returns the operating system's resolver.
    pub(super) fn system() -> Self {
        Self::with(|name, port| async move { Ok(tokio::net::lookup_host((name, port)).await?.collect()) })
    }

    /// Creates a resolver from a lookup function.
    pub(super) fn with<F>(ask: impl Fn(String, u16) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
    {
        Self { resolve: Arc::new(move |name, port| Box::pin(ask(name, port))), logged: Arc::default() }
    }

    /// Resolves endpoints to the socket addresses that may be dialled. The result is empty if none can be
    /// resolved.
    pub(super) async fn resolve_dialable(
        &self,
        places: &[Endpoint],
        source: Source,
        time_limit: Duration,
    ) -> Vec<SocketAddr> {
        let mut sockets = Vec::new();
        for place in places {
            let Some(name) = place.host_name() else {
                sockets.extend(place.socket());
                continue;
            };
            let fits =
                |ip| place.allows_ip(ip) && (is_dialable_ip(ip) || place.scope() != Some(Scope::Public));
            match timeout(time_limit, (self.resolve)(name.to_owned(), place.port())).await {
                Ok(Ok(found)) => sockets.extend(found.into_iter().filter(|socket| fits(socket.ip()))),
                // Stay silent, so that an untrusted peer cannot fill the log.
                _ if matches!(source, Source::Peer(_)) => {}
                _ if !lock(&self.logged).should_log(name, Instant::now()) => {}
                Ok(Err(error)) => tracing::warn!(name, %error, "a peer's host name cannot be resolved now"),
                Err(_) => tracing::warn!(name, "the resolver did not answer in time for a peer's host name"),
            }
        }
        permitted_sockets(sockets, source)
    }
}

/// Returns the socket addresses to dial without a DNS lookup, or `None` if any endpoint has a host name.
pub(super) fn sockets_without_lookup(places: &[Endpoint], source: Source) -> Option<Vec<SocketAddr>> {
    let sockets: Option<Vec<SocketAddr>> = places.iter().map(Endpoint::socket).collect();
    sockets.map(|sockets| permitted_sockets(sockets, source))
}

fn permitted_sockets(mut sockets: Vec<SocketAddr>, source: Source) -> Vec<SocketAddr> {
    sockets.retain(|socket| source.allows(*socket));
    let limit = if matches!(source, Source::Configuration) { CONFIGURED_SOCKETS } else { SOCKETS };
    sockets.truncate(limit);
    sockets
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEMBER: Source = Source::Member { is_near: false };
    const NEIGHBOUR: Source = Source::Member { is_near: true };

    fn places(texts: &[&str]) -> Vec<Endpoint> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }

    #[test]
    fn loopback_link_local_and_multicast_addresses_announced_by_a_remote_member_are_not_dialled() {
        let all = places(&[
            "203.0.113.5:1",
            "10.0.0.5:1",
            "127.0.1.2:1",
            "169.254.169.254:80",
            "0.0.0.0:1",
            "224.0.0.1:1",
            "[::ffff:127.0.0.1]:1",
            "[fe80::1]:1",
            "[::]:1",
            "[2001:db8::1]:1",
        ]);
        let dialled = |source| -> Vec<String> {
            sockets_without_lookup(&all, source).unwrap().iter().map(ToString::to_string).collect()
        };
        assert_eq!(dialled(MEMBER), ["203.0.113.5:1", "10.0.0.5:1", "[2001:db8::1]:1"]);
        assert_eq!(dialled(MEMBER.restricted_to_public()), ["203.0.113.5:1", "[2001:db8::1]:1"]);
        assert_eq!(dialled(NEIGHBOUR).len(), 5, "loopback addresses count on the same machine");
        assert_eq!(
            dialled(Source::Configuration).len(),
            all.len(),
            "configured addresses are dialled as they are"
        );
        let many = places(&["203.0.113.5:1"; 100]);
        assert_eq!(sockets_without_lookup(&many, MEMBER).unwrap().len(), SOCKETS);
        assert_eq!(sockets_without_lookup(&many, Source::Configuration).unwrap().len(), CONFIGURED_SOCKETS);
    }

    #[tokio::test]
    async fn resolved_host_names_are_filtered_like_literal_addresses() {
        let lookup = Lookup::with(|name, port| async move {
            match name.as_str() {
                "paris" => {
                    Ok(vec![SocketAddr::from(([203, 0, 113, 5], port)), ([127, 0, 0, 1], port).into()])
                }
                "rome.example" | "rome.local" => Ok(vec![([169, 254, 1, 1], port).into()]),
                _ => Err(io::Error::other("no such host")),
            }
        });
        let asked = places(&["/dns4/paris/tcp/7", "/dns6/paris/tcp/7", "oslo:7", "192.0.2.1:8"]);
        assert_eq!(sockets_without_lookup(&asked, MEMBER), None);
        let found = lookup.resolve_dialable(&asked, MEMBER, Duration::from_secs(9)).await;
        assert_eq!(found, [([203, 0, 113, 5], 7).into(), ([192, 0, 2, 1], 8).into()]);
        let found = lookup.resolve_dialable(&asked, Source::Configuration, Duration::from_secs(9)).await;
        assert_eq!(found.len(), 3);
        let asked = places(&["rome.example:1", "rome.local:2"]);
        let found = lookup.resolve_dialable(&asked, Source::Configuration, Duration::from_secs(9)).await;
        assert_eq!(found, [([169, 254, 1, 1], 2).into()]);
    }

    #[tokio::test]
    async fn the_system_resolver_resolves_localhost() {
        let asked = places(&["localhost:7"]);
        let found = Lookup::system().resolve_dialable(&asked, NEIGHBOUR, Duration::from_secs(9)).await;
        assert!(!found.is_empty() && found.iter().all(|socket| socket.ip().is_loopback()), "{found:?}");
    }
}

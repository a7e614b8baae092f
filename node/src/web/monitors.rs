//! Decides under which `Host` names `/metrics` and the probes reveal the node's state.
//!
//! After DNS rebinding, a web page reaches this port under its own host name, so [the RPC's names](crate::rpc::hosts)
//! are the only ones that a browser may use. Scrapers and orchestrators, however, call a container by names that its node
//! cannot know, and no web page can make them do so:
//!
//! | the listener | a browser | any other program |
//! |---|---|---|
//! | on loopback | the RPC's names | also names outside the public DNS, such as `host.docker.internal` |
//! | elsewhere | the RPC's names | any name |

use std::net::SocketAddr;
use std::sync::Arc;

use axum::http::header::{self, HeaderMap};

use crate::rpc::hosts;

/// The top-level domains that container runtimes and private networks use, and that nobody can register.
const PRIVATE_DOMAINS: [&str; 4] = ["internal", "local", "localhost", "svc"];

/// The host names under which monitors may read the node's state.
#[derive(Debug, Clone)]
pub(super) struct MonitorHosts {
    listed: Arc<[String]>,
    listens_on_loopback: bool,
}

impl MonitorHosts {
    /// Creates the rule for a server at `listen`, whose node has the names `listed` in `rpc.hosts`.
    pub(super) fn new(listen: SocketAddr, listed: &[String]) -> Self {
        Self { listed: listed.into(), listens_on_loopback: listen.ip().is_loopback() }
    }

    /// Returns true if the request with these headers cannot come from a rebound web page.
    pub(super) fn accepts(&self, headers: &HeaderMap) -> bool {
        let host = super::host(headers);
        if hosts::is_accepted_host(host, &self.listed) {
            return true;
        }
        !is_from_browser(headers) && (!self.listens_on_loopback || is_private_name(host))
    }
}

/// Returns true if a request has any mark of a browser. A page may replace `User-Agent`, and browsers omit
/// `Sec-Fetch-Site` over plain HTTP, but no page can remove `Accept-Language`.
fn is_from_browser(headers: &HeaderMap) -> bool {
    let agent = headers.get(header::USER_AGENT);
    agent.is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"))
        || ["accept-language", "origin", "referer", "sec-fetch-site"]
            .into_iter()
            .any(|name| headers.contains_key(name))
}

fn is_private_name(host: &str) -> bool {
    match hosts::host_without_port(host).rsplit_once('.') {
        Some((_, domain)) => PRIVATE_DOMAINS.iter().any(|private| domain.eq_ignore_ascii_case(private)),
        None => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCRAPER: (&str, &str) = ("user-agent", "Prometheus/3.5.0");

    fn accepts(listen: &str, host: &str, (name, value): (&'static str, &str)) -> bool {
        let mut headers = HeaderMap::new();
        headers.insert(header::HOST, host.parse().unwrap());
        headers.insert(name, value.parse().unwrap());
        MonitorHosts::new(listen.parse().unwrap(), &["paris.example".to_owned()]).accepts(&headers)
    }

    #[test]
    fn a_browser_needs_a_name_of_the_node_wherever_the_node_listens() {
        for listen in ["127.0.0.1:9100", "0.0.0.0:9100"] {
            for mark in
                [("user-agent", "Mozilla/5.0"), ("accept-language", ""), ("sec-fetch-site", "same-origin")]
            {
                for own in ["localhost:9100", "192.0.2.1:9100", "paris.example"] {
                    assert!(accepts(listen, own, mark), "{listen} {own} {mark:?}");
                }
                for foreign in ["other.example:9100", "printer.local:9100"] {
                    assert!(!accepts(listen, foreign, mark), "{listen} {foreign} {mark:?}");
                }
            }
        }
    }

    #[test]
    fn a_scraper_may_use_any_name_except_a_public_one_on_loopback() {
        for private in
            ["synod-0:9100", "host.docker.internal:9100", "synod-0.synod.default.svc.cluster.local."]
        {
            assert!(accepts("127.0.0.1:9100", private, SCRAPER), "{private}");
        }
        assert!(!accepts("127.0.0.1:9100", "internal.other.example:9100", SCRAPER));
        assert!(accepts("0.0.0.0:9100", "synod-0.synod:9100", SCRAPER));
    }
}

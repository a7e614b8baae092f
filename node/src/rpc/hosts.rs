//! Checks the `Host` and `Origin` headers of requests.
//!
//! In a DNS rebinding attack, a foreign name resolves to this machine, which lets a web page call the node as
//! if the node were the page's own server. Only configured host names are therefore accepted. Any IP address
//! is accepted, because addresses cannot be rebound.

use std::net::{IpAddr, Ipv6Addr};

use super::limits::RpcConfig;

impl RpcConfig {
    /// Returns true if this server accepts the given `Host` header.
    pub(super) fn is_allowed_host(&self, host: &str) -> bool {
        is_accepted_host(host, &self.hosts)
    }

    /// Returns true if browser pages from `origin` may call the RPC. An origin is allowed in four cases:
    ///
    /// - It is listed in `rpc.cors`.
    /// - It matches the request's `host`, which is listed in `rpc.hosts`. This happens when a proxy serves
    ///   both a page and the RPC.
    /// - It is a browser extension, and the server listens on loopback.
    /// - It is [local to the browser](is_local_origin), and the node belongs to a test network.
    pub(super) fn is_allowed_origin(&self, origin: &[u8], host: &str) -> bool {
        let is_named = |allowed: &String| allowed == "*" || allowed.as_bytes().eq_ignore_ascii_case(origin);
        self.cors.iter().any(is_named)
            || (is_listed(host_without_port(host), &self.hosts) && is_origin_of(origin, host))
            || (self.listen.ip().is_loopback() && is_browser_extension(origin))
            || (self.testnet && is_local_origin(origin))
    }
}

/// Returns true if a `Host` header is one of the `listed` names, `localhost`, or an IP address.
pub fn is_accepted_host(host: &str, listed: &[String]) -> bool {
    let name = host_without_port(host);
    name.eq_ignore_ascii_case("localhost") || name.parse::<IpAddr>().is_ok() || is_listed(name, listed)
}

/// Returns true if a `Host` header is `localhost` or a loopback address.
pub fn is_loopback(host: &str) -> bool {
    let name = host_without_port(host);
    name.eq_ignore_ascii_case("localhost") || name.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

fn is_listed(name: &str, listed: &[String]) -> bool {
    !name.is_empty() && listed.iter().any(|ours| host_without_port(ours).eq_ignore_ascii_case(name))
}

/// Returns the host name or IP address in a `Host` value, without the port and without a trailing dot.
pub(crate) fn host_without_port(host: &str) -> &str {
    let host = host.trim();
    let name = match host.strip_prefix('[') {
        Some(rest) => rest.split(']').next().unwrap_or_default(),
        None => host.split(':').next().unwrap_or_default(),
    };
    name.strip_suffix('.').unwrap_or(name)
}

/// Returns true if the origin is a browser extension, or a page that the browser's own machine serves on loopback.
pub fn is_local_origin(origin: &[u8]) -> bool {
    let text = str::from_utf8(origin).unwrap_or_default();
    let host = text.strip_prefix("http://").or_else(|| text.strip_prefix("https://"));
    // Browsers resolve every name below localhost to loopback, without asking DNS (RFC 6761).
    let is_local = |host| is_loopback(host) || host_without_port(host).ends_with(".localhost");
    host.is_some_and(is_local) || is_browser_extension(origin)
}

/// Returns true if the origin is a browser extension, such as MetaMask. The user installed the extension, so
/// on loopback it is trusted like any other local program.
fn is_browser_extension(origin: &[u8]) -> bool {
    let schemes = ["chrome-extension://", "moz-extension://", "safari-web-extension://"];
    schemes.iter().any(|scheme| origin.starts_with(scheme.as_bytes()))
}

/// Returns true if `origin` has the same host and port as `host`.
pub fn is_origin_of(origin: &[u8], host: &str) -> bool {
    let Ok(origin) = str::from_utf8(origin) else { return false };
    [("http://", ":80"), ("https://", ":443")].into_iter().any(|(scheme, port)| {
        let plain = |text: &str| text.strip_suffix(port).unwrap_or(text).to_ascii_lowercase();
        origin.strip_prefix(scheme).is_some_and(|page| plain(page) == plain(host))
    })
}

/// Normalises a configured origin to the form that browsers send: lower case, with no trailing slash and no
/// default port.
///
/// # Errors
/// Fails if no browser would send this origin. The error is a phrase to append to the origin.
pub(crate) fn normalize_origin(text: &str) -> Result<String, String> {
    let text = text.to_ascii_lowercase();
    // Browsers send `null` for a page from a file.
    if ["*", "null"].contains(&text.as_str()) {
        return Ok(text);
    }
    let Some((scheme, rest)) = text.split_once("://") else {
        return Err("must begin with http:// or https://, as in http://localhost:3000".to_owned());
    };
    let (host, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    if text.contains('*') {
        return Err("must name each origin: patterns are not supported, and * alone allows all".to_owned());
    }
    let is_scheme = scheme.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte));
    if !is_scheme || ["", "ws", "wss", "file"].contains(&scheme) {
        return Err("must be the address of the page that calls, such as http://localhost:3000".to_owned());
    }
    if let Some(problem) = invalid_host_reason(host) {
        return Err(problem.to_owned());
    }
    let (name, port) =
        if host.ends_with(']') { (host, "") } else { host.rsplit_once(':').unwrap_or((host, "")) };
    let name =
        match name.strip_prefix('[').and_then(|name| name.strip_suffix(']')).map(str::parse::<Ipv6Addr>) {
            Some(Ok(address)) => format!("[{address}]"),
            _ if name.contains([':', '[', ']']) => {
                return Err("must have one host and at most one port".to_owned());
            }
            _ => name.to_owned(),
        };
    let origin = match (scheme, Some(port).filter(|port| !port.is_empty()).map(str::parse::<u16>)) {
        (_, None) | ("http", Some(Ok(80))) | ("https", Some(Ok(443))) => format!("{scheme}://{name}"),
        (_, Some(Ok(port))) => format!("{scheme}://{name}:{port}"),
        (_, Some(Err(_))) => return Err("must have a port from 0 to 65535".to_owned()),
    };
    match path.trim_end_matches('/') {
        "" => Ok(origin),
        _ => Err(format!("has a path, but browsers name only the origin: {origin} allows all of its pages")),
    }
}

/// Returns the reason why a configured host name is invalid, or `None` if it is valid.
pub(crate) fn invalid_host_reason(host: &str) -> Option<&'static str> {
    let name = host_without_port(host);
    if host.contains("://") || host.contains('/') {
        return Some("must be a host name alone, such as node.example, without http:// and without a path");
    }
    if name.contains('*') {
        return Some(
            "must name each host: a pattern would admit foreign pages whose names resolve to this \
             machine",
        );
    }
    if !name.is_ascii() {
        return Some("must be written as browsers send it: in ASCII, such as xn--mnchen-3ya.example");
    }
    let fits = |character: char| character.is_ascii_alphanumeric() || "-_.:".contains(character);
    let is_name = (1..=253).contains(&name.len()) && name.chars().all(fits);
    (!is_name).then_some("must be a host name, such as node.example")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(hosts: &[&str]) -> RpcConfig {
        let listen = std::net::SocketAddr::from(([127, 0, 0, 1], 0));
        RpcConfig { hosts: hosts.iter().map(ToString::to_string).collect(), ..RpcConfig::new(listen) }
    }

    #[test]
    fn listed_hosts_are_accepted_regardless_of_case_port_and_trailing_dot() {
        let config = config(&["node1", "Node.Example:8545", "rpc.example."]);
        for host in ["node1", "NODE1:8545", "node1.", "node.example", "node.example.:80", "rpc.example"] {
            assert!(config.is_allowed_host(host), "{host}");
        }
        for host in ["localhost", "localhost.:1", "10.0.0.7:8545", "[::1]:8545", "[fe80::1]"] {
            assert!(config.is_allowed_host(host), "{host}");
        }
        for host in
            ["", ":8545", ".", "node2", "node1.attacker.example", "xnode.example", "example", "[node2]"]
        {
            assert!(!config.is_allowed_host(host), "{host}");
        }
    }

    #[test]
    fn the_origin_of_a_listed_host_is_allowed_only_for_that_host() {
        let config = config(&["node.example"]);
        for (origin, host, allowed) in [
            ("https://node.example", "node.example", true),
            ("https://node.example", "node.example:443", true),
            ("http://Node.example:8545", "node.example:8545", true),
            ("https://node.example:3000", "node.example", false),
            ("https://node.example", "127.0.0.1", false),
            ("http://localhost:8545", "localhost:8545", false),
            ("https://attacker.example", "node.example", false),
            ("null", "node.example", false),
        ] {
            assert_eq!(config.is_allowed_origin(origin.as_bytes(), host), allowed, "{origin} {host}");
        }
    }

    #[test]
    fn wallets_in_the_browser_may_call_a_node_on_loopback() {
        let origin = b"chrome-extension://nkbihfbeogaeaoehlefnkodbefgpgknn";
        assert!(config(&[]).is_allowed_origin(origin, "127.0.0.1:8545"));
        let public = RpcConfig { listen: std::net::SocketAddr::from(([0, 0, 0, 0], 0)), ..config(&[]) };
        assert!(!public.is_allowed_origin(origin, "127.0.0.1:8545"));
        assert!(!config(&[]).is_allowed_origin(b"https://chrome-extension.example", "127.0.0.1:8545"));
    }

    #[test]
    fn only_a_test_network_allows_pages_on_loopback() {
        let testnet = RpcConfig { testnet: true, ..config(&[]) };
        for origin in
            ["http://localhost:5173", "https://127.0.0.1", "http://[::1]:80", "http://app.localhost:1"]
        {
            assert!(testnet.is_allowed_origin(origin.as_bytes(), "127.0.0.1:8545"), "{origin}");
            assert!(!config(&[]).is_allowed_origin(origin.as_bytes(), "127.0.0.1:8545"), "{origin}");
        }
        for origin in
            ["null", "http://localhost.example", "http://127.0.0.1.example", "http://10.0.0.7", "localhost"]
        {
            assert!(!testnet.is_allowed_origin(origin.as_bytes(), "127.0.0.1:8545"), "{origin}");
        }
    }

    #[test]
    fn an_invalid_host_name_is_rejected_with_an_explanation() {
        for host in ["node1", "node.example:8545", "my_node", "2001:db8::1", "[::1]"] {
            assert_eq!(invalid_host_reason(host), None, "{host}");
        }
        for (host, word) in [
            ("http://node1", "http://"),
            ("*", "each"),
            ("münchen.example", "xn--"),
            ("", "node.example"),
            ("a b", "name"),
        ] {
            assert!(invalid_host_reason(host).is_some_and(|problem| problem.contains(word)), "{host}");
        }
    }
}

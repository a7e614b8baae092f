//! Parses the URL of a node, including short forms such as a bare port number.
//!
//! The `url` crate follows the rules for browsers, which turn typing mistakes into other hosts: `http://8545`
//! becomes 0.0.33.97, and `010.0.0.1` becomes 8.0.0.1. Rejecting such forms needs the original text, and
//! makes up most of this parser.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream, ToSocketAddrs};
use std::time::Duration;

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use ureq::{Proxy, ProxyProtocol};

use super::{Credentials, HttpError, Roots};

/// The maximum time to wait for a connection, including its TLS handshake. The addresses of a name share this time.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
/// The time for which [`Url::connect`] tries each address.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// The visible characters that a request's path cannot contain.
const ESCAPED_IN_PATH: &AsciiSet = &CONTROLS.add(b'"').add(b'<').add(b'>').add(b'`');

/// A node's URL, of the form `http://HOST:PORT/PATH` or `https://…`. Its credentials are neither printed nor
/// compared.
#[derive(Debug, Clone)]
pub struct Url {
    is_secure: bool,
    authority: String,
    path: String,
    credentials: Option<Credentials>,
    /// The trusted root certificates, or `None` to use the system's.
    roots: Option<Roots>,
}

/// The reason why a text is not a node's URL.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UrlError {
    /// The URL has another scheme.
    #[error("only http:// and https:// are supported")]
    UnsupportedScheme,
    /// A `/` comes before an `@`, so it is unclear where the host begins.
    #[error("write a / before the @ as %2F, and an @ in the path as %40")]
    AmbiguousHost,
    /// The part before the `@` holds no valid token.
    #[error("expected a token before the @, as USER:TOKEN@")]
    BadCredentials,
    /// The host is missing, or the URL has a character that is not visible ASCII.
    #[error("expected http://HOST:PORT")]
    Malformed,
    /// The port is not valid.
    #[error("the port is not a number from 1 to 65535")]
    BadPort,
    /// The host ends in a number, but is not an IPv4 address.
    #[error("{0} is neither a port nor an IP address")]
    NumericHost(String),
}

impl Url {
    /// Parses a URL, which may have `user:token@` before its host. A bare port refers to the local machine;
    /// read as a host, `8545` would be the address 0.0.33.97.
    ///
    /// # Errors
    /// Fails if the URL is invalid.
    pub fn parse(text: &str) -> Result<Self, UrlError> {
        // Docker's --env-file keeps the quotes around a value.
        let text =
            text.trim_matches(|letter: char| letter.is_whitespace() || letter == '"' || letter == '\'');
        let (is_secure, rest) = match text.split_once("://") {
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => (false, rest),
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("https") => (true, rest),
            Some(_) => return Err(UrlError::UnsupportedScheme),
            None => (false, text),
        };
        let Some((user, rest)) = rest.rsplit_once('@') else {
            return Self::parse_authority_and_path(is_secure, rest);
        };
        if user.contains('/') {
            return Err(UrlError::AmbiguousHost);
        }
        let credentials = Credentials::of_url(user).ok_or(UrlError::BadCredentials)?;
        Ok(Self::parse_authority_and_path(is_secure, rest)?.with_credentials(credentials))
    }

    fn parse_authority_and_path(is_secure: bool, rest: &str) -> Result<Self, UrlError> {
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        // To a proxy, `/paris/` is another path than `/paris`.
        let path = path.trim_start_matches('/');
        // Both parts are copied into the head of a request, where a space or a line break would change its meaning.
        let plain = |part: &str| part.bytes().all(|byte| byte.is_ascii_graphic());
        if authority.is_empty() || !plain(authority) || !plain(path) {
            return Err(UrlError::Malformed);
        }
        let alone = authority.strip_prefix(':').unwrap_or(authority);
        if !alone.is_empty() && alone.bytes().all(|byte| byte.is_ascii_digit()) {
            let port = alone.parse::<u16>().ok().filter(|port| *port > 0).ok_or(UrlError::BadPort)?;
            return Ok(Self::new(is_secure, format!("127.0.0.1:{port}"), format!("/{path}")));
        }
        let port = authority.rsplit_once(':').map(|(_, port)| port).filter(|port| !port.ends_with(']'));
        if port.is_some_and(|port| port.parse::<u16>().is_err()) {
            return Err(UrlError::BadPort);
        }
        let host = port.and_then(|port| authority.strip_suffix(port)?.strip_suffix(':')).unwrap_or(authority);
        if ends_in_number(host) && host.parse::<Ipv4Addr>().is_err() {
            return Err(UrlError::NumericHost(host.to_owned()));
        }
        let usual = if is_secure { 443 } else { 80 };
        let authority = if port.is_some() { authority.to_owned() } else { format!("{authority}:{usual}") };
        Ok(Self::new(is_secure, authority, format!("/{path}")))
    }

    fn new(is_secure: bool, authority: String, path: String) -> Self {
        let path = utf8_percent_encode(&path, ESCAPED_IN_PATH).to_string();
        Self { is_secure, authority, path, credentials: None, roots: None }
    }

    /// Creates an `http://` URL from a socket address and a path.
    pub fn at(address: SocketAddr, path: &str) -> Self {
        Self::new(false, address.to_string(), path.to_owned())
    }

    /// Sets the credentials that are sent with every request.
    #[must_use]
    pub fn with_credentials(self, credentials: Credentials) -> Self {
        Self { credentials: Some(credentials), ..self }
    }

    /// Sets the root certificates to trust instead of the system's.
    #[must_use]
    pub fn with_roots(self, roots: Roots) -> Self {
        Self { roots: Some(roots), ..self }
    }

    /// Returns true if the URL's scheme is `https`.
    pub fn is_secure(&self) -> bool {
        self.is_secure
    }

    /// Returns the credentials that are sent with every request.
    pub fn credentials(&self) -> Option<&Credentials> {
        self.credentials.as_ref()
    }

    /// Returns true if the URL has credentials.
    pub fn has_credentials(&self) -> bool {
        self.credentials.is_some()
    }

    /// Returns true if the credentials would leave this machine unencrypted. The client never connects to
    /// such a URL.
    pub fn would_expose_credentials(&self) -> bool {
        self.has_credentials_without_tls() && !self.is_loopback()
    }

    fn has_credentials_without_tls(&self) -> bool {
        self.has_credentials() && !self.is_secure
    }

    /// Fails unless the credentials are encrypted or stay on this machine.
    pub(super) fn require_safe_for_credentials(&self) -> Result<(), HttpError> {
        // Even `localhost` may resolve to another machine.
        let leads_elsewhere = || {
            self.authority
                .to_socket_addrs()
                .is_ok_and(|mut all| all.any(|address| !address.ip().to_canonical().is_loopback()))
        };
        if self.has_credentials_without_tls() && (!self.is_loopback() || leads_elsewhere()) {
            return Err(HttpError::Exposed);
        }
        Ok(())
    }

    /// Returns true if the host is `localhost` or a loopback address.
    pub fn is_loopback(&self) -> bool {
        self.host().eq_ignore_ascii_case("localhost")
            || self.host().parse::<IpAddr>().is_ok_and(|address| address.to_canonical().is_loopback())
    }

    /// Returns the proxy that the environment names for this URL. A node on this machine never has one.
    ///
    /// # Errors
    /// Fails if that proxy cannot be used. Connecting directly would reveal traffic that the user wants to route.
    pub(super) fn proxy(&self) -> Result<Option<Proxy>, HttpError> {
        let is_local =
            self.is_loopback() || self.host().parse::<IpAddr>().is_ok_and(|host| host.is_unspecified());
        let is_exempt = |proxy: Proxy| self.to_string().parse().is_ok_and(|uri| proxy.is_no_proxy(&uri));
        if is_local || Proxy::try_from_env().is_some_and(is_exempt) {
            return Ok(None);
        }
        // ureq applies any variable to both schemes, which would send a private network's requests to `HTTPS_PROXY`.
        let own = if self.is_secure { ["https_proxy", "HTTPS_PROXY"] } else { ["http_proxy", "HTTP_PROXY"] };
        for name in own.into_iter().chain(["all_proxy", "ALL_PROXY"]) {
            let Some(value) = std::env::var_os(name).filter(|value| !value.is_empty()) else { continue };
            let is_http =
                |proxy: &Proxy| matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https);
            let proxy = Proxy::new(&value.to_string_lossy()).ok().filter(is_http);
            return proxy.map(Some).ok_or(HttpError::UnusableProxy(name));
        }
        Ok(None)
    }

    /// Returns true if a TCP connection to the URL succeeds, or if only a proxy could tell.
    pub fn accepts_connections(&self) -> bool {
        !matches!(self.proxy(), Ok(None)) || self.connect().is_ok()
    }

    /// Returns true if both URLs lead to the same node. `localhost`, `127.0.0.1`, `::1` and `0.0.0.0` count
    /// as one host. Paths are compared only for `https://`: a node serves every path, but a proxy may route
    /// each path to a different node.
    pub fn is_same_node(&self, other: &Self) -> bool {
        let place = |url: &Self| {
            let host = url.host().to_ascii_lowercase();
            let is_here = matches!(host.as_str(), "localhost" | "127.0.0.1" | "::1" | "0.0.0.0");
            let port = url.authority.rsplit(':').next().map(str::to_owned);
            (
                (!is_here).then_some(host),
                port,
                url.is_secure.then(|| url.path.trim_end_matches('/').to_owned()),
            )
        };
        place(self) == place(other)
    }

    /// Returns the host, without the port and without IPv6 brackets.
    pub(super) fn host(&self) -> &str {
        self.authority.rsplit_once(':').map_or("", |(host, _)| host).trim_matches(['[', ']'])
    }

    /// Returns the headers that every request carries: `Host`, and `Authorization` if there are credentials.
    pub(super) fn headers(&self) -> Vec<(&str, &str)> {
        let mut headers = vec![("Host", self.authority.as_str())];
        if let Some(credentials) = &self.credentials {
            headers.push(("Authorization", credentials.header()));
        }
        headers
    }

    /// Returns the trusted root certificates, or `None` if the URL does not use TLS.
    pub(super) fn roots(&self) -> Option<&Roots> {
        self.is_secure.then(|| self.roots.as_ref().unwrap_or_else(|| Roots::system()))
    }

    /// Returns the URL's path, which begins with a slash.
    pub(super) fn path(&self) -> &str {
        &self.path
    }

    /// Opens a TCP connection to the URL's host.
    ///
    /// # Errors
    /// Fails if the host cannot be resolved or accepts no connection.
    pub(super) fn connect(&self) -> std::io::Result<TcpStream> {
        let mut last = ErrorKind::NotFound.into();
        for address in self.authority.to_socket_addrs()? {
            match TcpStream::connect_timeout(&address, PROBE_TIMEOUT) {
                Ok(stream) => return Ok(stream),
                Err(error) => last = error,
            }
        }
        Err(last)
    }
}

/// Returns true if the last label of `host` is a number. Resolvers read such a host as an IP address: `8.545`
/// as 8.0.2.33, and `010.0.0.1` as 8.0.0.1.
fn ends_in_number(host: &str) -> bool {
    let last = host.trim_end_matches('.').rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
    last.starts_with("0x") || !last.is_empty() && last.bytes().all(|byte| byte.is_ascii_digit())
}

impl std::fmt::Display for Url {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let scheme = if self.is_secure { "https" } else { "http" };
        write!(formatter, "{scheme}://{}{}", self.authority, if self.path == "/" { "" } else { &self.path })
    }
}

impl PartialEq for Url {
    fn eq(&self, other: &Self) -> bool {
        (self.is_secure, &self.authority, &self.path) == (other.is_secure, &other.authority, &other.path)
    }
}

impl Eq for Url {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_cannot_add_lines_to_a_request() {
        for text in ["8545/a b", "8545/a\r\nHost: other", "node:8545/a\r\nHost: other"] {
            assert!(Url::parse(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn valid_urls_are_parsed_and_malformed_ones_are_rejected() {
        let written = |text: &str| Url::parse(text).map(|url| url.to_string());
        assert_eq!(written("http://127.0.0.1:8545").unwrap(), "http://127.0.0.1:8545");
        assert_eq!(written("127.0.0.1:8545").unwrap(), "http://127.0.0.1:8545");
        assert_eq!(written("http://[::1]:8545/rpc").unwrap(), "http://[::1]:8545/rpc");
        assert_eq!(written("http://node").unwrap(), "http://node:80");
        assert_eq!(written("HTTP://Node1.example:8545").unwrap(), "http://Node1.example:8545");
        assert_eq!(written("HTTPS://node/rpc").unwrap(), "https://node:443/rpc");
        assert_eq!(written("https://node/paris/").unwrap(), "https://node:443/paris/");
        assert_eq!(written("https://node/x?k=\"1\"&l").unwrap(), "https://node:443/x?k=%221%22&l");
        assert_eq!(written("10.0.0.1").unwrap(), "http://10.0.0.1:80");
        for text in [
            "8545",
            ":8545",
            " 8545 ",
            "8545/",
            "http://8545",
            "http://127.0.0.1:8545//",
            "127.0.0.1:8545/ ",
            "\"http://127.0.0.1:8545\"",
        ] {
            assert_eq!(written(text).unwrap(), "http://127.0.0.1:8545", "{text:?}");
        }
        assert_eq!(written("localhost:8545/").unwrap(), "http://localhost:8545");
        for text in [
            "",
            "http://",
            "ws://node",
            "http://a b",
            "http://x:99999",
            "http://u:@h",
            "http://@h",
            "http://u:t@",
            "https://node/a@b",
            "0",
            "99999",
            ":",
            // Resolvers take these for addresses of other machines.
            "8.545",
            "0x2161",
            "http://0X2161:80",
            "10.1:8545",
            "010.0.0.1:8545",
            "256.0.0.1:8545",
        ] {
            assert!(Url::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn localhost_aliases_count_as_the_same_node_but_other_hosts_and_ports_do_not() {
        let same =
            |left: &str, right: &str| Url::parse(left).unwrap().is_same_node(&Url::parse(right).unwrap());
        assert!(same("8545", "http://localhost:8545") && same("[::1]:8545", "127.0.0.1:8545/rpc"));
        assert!(!same("8545", "8546") && !same("8545", "node.example:8545"));
        assert!(!same("127.0.0.2:8545", "127.0.0.3:8545") && !same("https://a/paris", "https://a/oslo"));
    }

    #[test]
    fn credentials_are_sent_but_never_shown() {
        let url = Url::parse("https://al:s3%2Fcret@node").unwrap();
        assert_eq!(url.headers(), [("Host", "node:443"), ("Authorization", "Basic YWw6czMvY3JldA==")]);
        let alone = Url::parse("s3cret@8545").unwrap();
        assert_eq!(alone.headers()[1], ("Authorization", "Bearer s3cret"));
        let shown = format!("{url} {url:?} {alone} {alone:?}");
        assert!(shown.starts_with("https://node:443 ") && !shown.contains("cret") && !shown.contains("YWw"));
    }

    #[test]
    fn credentials_need_tls_beyond_loopback() {
        let is_exposed = |text: &str| Url::parse(text).unwrap().would_expose_credentials();
        for text in ["https://a:t@node", "a:t@localhost:1", "a:t@127.0.0.3:1", "a:t@[::1]:1", "node:1"] {
            assert!(!is_exposed(text), "{text}");
        }
        for text in ["http://a:t@node", "a:t@10.0.0.1:1", "a:t@127.0.0.1.example", "a:t@localhost.example"] {
            assert!(is_exposed(text), "{text}");
        }
    }
}

//! The address of a node, as people write it.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr, TcpStream, ToSocketAddrs};
use std::time::Duration;

/// The longest that connecting may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

const BAD_PORT: &str = "the port is not a number from 1 to 65535";

/// Where requests go: `http://HOST:PORT/PATH`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Url {
    authority: String,
    path: String,
}

impl Url {
    /// Reads a URL. A port alone means this machine: as a host, `8545` would be the address 0.0.33.97.
    ///
    /// # Errors
    /// A sentence that says what is wrong.
    pub fn parse(text: &str) -> Result<Self, String> {
        // Docker's --env-file keeps the quotes around a value.
        let text =
            text.trim_matches(|letter: char| letter.is_whitespace() || letter == '"' || letter == '\'');
        let rest = match text.split_once("://") {
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => rest,
            Some((scheme, _)) if scheme.eq_ignore_ascii_case("https") => {
                return Err("https is not supported; open a tunnel to the node and use http".to_owned());
            }
            Some((scheme, _)) => return Err(format!("{scheme} is not supported; use http://HOST:PORT")),
            None => text,
        };
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        let path = path.trim_matches('/');
        let alone = authority.strip_prefix(':').unwrap_or(authority);
        if !alone.is_empty() && alone.bytes().all(|byte| byte.is_ascii_digit()) {
            let port = alone.parse::<u16>().ok().filter(|port| *port > 0).ok_or(BAD_PORT)?;
            return Ok(Self { authority: format!("127.0.0.1:{port}"), path: format!("/{path}") });
        }
        let plain = |part: &str| part.bytes().all(|byte| byte.is_ascii_graphic());
        let port = authority.rsplit_once(':').map(|(_, port)| port).filter(|port| !port.ends_with(']'));
        if authority.is_empty() || authority.contains('@') || !plain(authority) || !plain(path) {
            return Err("expected http://HOST:PORT".to_owned());
        }
        if port.is_some_and(|port| port.parse::<u16>().is_err()) {
            return Err(BAD_PORT.to_owned());
        }
        let host = port.and_then(|port| authority.strip_suffix(port)?.strip_suffix(':')).unwrap_or(authority);
        if ends_in_number(host) && host.parse::<Ipv4Addr>().is_err() {
            return Err(format!("{host} is neither a port nor an IP address"));
        }
        let authority = if port.is_some() { authority.to_owned() } else { format!("{authority}:80") };
        Ok(Self { authority, path: format!("/{path}") })
    }

    /// A path at an IP address.
    pub fn at(address: SocketAddr, path: &str) -> Self {
        Self { authority: address.to_string(), path: path.to_owned() }
    }

    /// Whether something listens there; takes up to three seconds to find out.
    pub fn answers(&self) -> bool {
        self.connect(CONNECT_TIMEOUT).is_ok()
    }

    /// Whether both name the same port of the same machine. `localhost`, 127.x and `0.0.0.0` are all this machine.
    pub fn is_same_place(&self, other: &Self) -> bool {
        let place = |url: &Self| {
            let (host, port) = url.authority.rsplit_once(':').unwrap_or((&url.authority, ""));
            let is_here = matches!(host, "localhost" | "[::1]" | "0.0.0.0") || host.starts_with("127.");
            (if is_here { "127.0.0.1".to_owned() } else { host.to_ascii_lowercase() }, port.to_owned())
        };
        place(self) == place(other)
    }

    /// The host and the port.
    pub(super) fn authority(&self) -> &str {
        &self.authority
    }

    /// The path, which begins with a slash.
    pub(super) fn path(&self) -> &str {
        &self.path
    }

    /// Opens a connection.
    ///
    /// # Errors
    /// When nothing listens there.
    pub(super) fn connect(&self, timeout: Duration) -> std::io::Result<TcpStream> {
        let mut last = ErrorKind::NotFound.into();
        for address in self.authority.to_socket_addrs()? {
            match TcpStream::connect_timeout(&address, timeout.min(CONNECT_TIMEOUT)) {
                Ok(stream) => return Ok(stream),
                Err(error) => last = error,
            }
        }
        Err(last)
    }
}

/// Whether a host is a number or ends in one. Resolvers read such a host as an address: `8.545` as 8.0.2.33, and
/// `010.0.0.1` as 8.0.0.1.
fn ends_in_number(host: &str) -> bool {
    let last = host.trim_end_matches('.').rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
    last.starts_with("0x") || !last.is_empty() && last.bytes().all(|byte| byte.is_ascii_digit())
}

impl std::fmt::Display for Url {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "http://{}{}", self.authority, self.path.trim_end_matches('/'))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_read_strictly() {
        let written = |text: &str| Url::parse(text).map(|url| url.to_string());
        assert_eq!(written("http://127.0.0.1:8545").unwrap(), "http://127.0.0.1:8545");
        assert_eq!(written("127.0.0.1:8545").unwrap(), "http://127.0.0.1:8545");
        assert_eq!(written("http://[::1]:8545/rpc").unwrap(), "http://[::1]:8545/rpc");
        assert_eq!(written("http://node").unwrap(), "http://node:80");
        assert_eq!(written("HTTP://Node1.example:8545").unwrap(), "http://Node1.example:8545");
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
            "https://node",
            "ws://node",
            "http://a b",
            "http://x:99999",
            "http://u@h",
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
    fn this_machine_has_several_names() {
        let same =
            |left: &str, right: &str| Url::parse(left).unwrap().is_same_place(&Url::parse(right).unwrap());
        assert!(same("8545", "http://localhost:8545") && same("[::1]:8545", "127.0.0.1:8545/rpc"));
        assert!(!same("8545", "8546") && !same("8545", "node.example:8545"));
    }
}

//! The client identity to which rate limits and the quotas on connections and filters apply.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;

/// The identity of a client, for rate limits and quotas.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Client {
    /// A client without an access token, identified by its IP address.
    Address(IpAddr),
    /// A caller identified by the name of its access token, regardless of its address.
    Named(Arc<str>),
}

impl Client {
    /// Returns true if the client gets the higher limits for loopback. A caller with a token never does,
    /// because behind a proxy all connections come from loopback.
    pub(crate) fn is_local(&self) -> bool {
        matches!(self, Self::Address(address) if address.is_loopback())
    }
}

impl From<IpAddr> for Client {
    /// Identifies a client by its IP address. All addresses in an IPv6 /64 count as one client, because
    /// internet providers give each customer a whole /64.
    fn from(address: IpAddr) -> Self {
        Self::Address(match address.to_canonical() {
            IpAddr::V6(v6) if !v6.is_loopback() => {
                IpAddr::V6(Ipv6Addr::from_bits(v6.to_bits() & !u128::from(u64::MAX)))
            }
            other => other,
        })
    }
}

impl fmt::Display for Client {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => address.fmt(formatter),
            Self::Named(name) => name.fmt(formatter),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_in_one_ipv6_prefix_count_as_one_client() {
        let client = |text: &str| Client::from(text.parse::<IpAddr>().unwrap());
        assert_eq!(client("2001:db8::1"), client("2001:db8::ffff:1"));
        assert_eq!(client("::ffff:10.0.0.1"), client("10.0.0.1"));
    }
}

//! The reasons why a port mapping fails.

use std::net::IpAddr;

use synod_network::Scope;

/// The maximum length of a stored port mapping error, in characters. The limit is needed because the error
/// may quote the router's response.
const REASON_LIMIT: usize = 120;

#[derive(Debug)]
pub(super) enum MappingError {
    /// The gateway's external address is not public, or the gateway reports no external address.
    NoPublicAddress(Option<IpAddr>),
    Other(String),
}

impl<E: std::error::Error> From<E> for MappingError {
    fn from(error: E) -> Self {
        Self::Other(error.to_string().chars().take(REASON_LIMIT).collect())
    }
}

/// Checks that the gateway's external address is public.
pub(super) fn require_public(outer: IpAddr) -> Result<IpAddr, MappingError> {
    if Scope::of(outer) == Some(Scope::Public) {
        return Ok(outer.to_canonical());
    }
    Err(MappingError::NoPublicAddress(Some(outer).filter(|outer| !outer.is_unspecified())))
}

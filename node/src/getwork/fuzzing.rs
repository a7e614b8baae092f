//! Gives the fuzz targets in `testnet/fuzz` access to the parser of miners' requests.

use synod_types::block::HEADER_LENGTH;

use super::call::{self, Call};

/// Parses a request, and returns the header that it submits as a solution.
#[inline]
pub fn submitted_header(body: &[u8]) -> Option<[u8; HEADER_LENGTH]> {
    match call::parse_request(body) {
        (_, Ok(Call::Solution(Some(header)))) => Some(*header),
        _ => None,
    }
}

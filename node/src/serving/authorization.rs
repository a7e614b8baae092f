//! Reads an `Authorization` header: Basic (RFC 7617) and Bearer (RFC 6750).

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use synod_types::B256;

/// The maximum length of an `Authorization` header's value.
const LONGEST: usize = 512;
/// A base64 decoder that accepts missing padding, because some miners omit it.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Extracts the user name and the password from a `Basic` authorization header.
pub(crate) fn parse_basic_credentials(value: &[u8]) -> Option<(Vec<u8>, Vec<u8>)> {
    let mut user = BASE64.decode(strip_scheme(b"basic ", value)?).ok()?;
    let colon = user.iter().position(|byte| *byte == b':')?;
    let password = user.split_off(colon + 1);
    user.truncate(colon);
    Some((user, password))
}

/// Extracts the access token from a `Bearer` or `Basic` header. With `Basic`, the token is the password, or
/// the user name if the password is empty, as clients send for `https://TOKEN@HOST`.
pub(crate) fn token(value: &[u8]) -> Option<Vec<u8>> {
    let of_basic = || {
        parse_basic_credentials(value)
            .map(|(user, password)| if password.is_empty() { user } else { password })
    };
    strip_scheme(b"bearer ", value).map(<[u8]>::to_vec).or_else(of_basic).filter(|token| !token.is_empty())
}

/// Compares the hashes of two secrets in constant time.
pub(crate) fn constant_time_eq(one: &B256, other: &B256) -> bool {
    let difference = one.iter().zip(other.iter()).fold(0, |all, (a, b)| all | (a ^ b));
    std::hint::black_box(difference) == 0
}

fn strip_scheme<'a>(scheme: &[u8], value: &'a [u8]) -> Option<&'a [u8]> {
    let (given, rest) = value.split_at_checked(scheme.len())?;
    (value.len() <= LONGEST && given.eq_ignore_ascii_case(scheme)).then(|| rest.trim_ascii())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_parsed_from_bearer_or_basic_authorization() {
        // The last three are al:t0k, :t0k and t0k:.
        for value in ["Bearer t0k", "bearer  t0k ", "Basic YWw6dDBr", "BASIC OnQwaw==", "Basic dDBrOg"] {
            assert_eq!(token(value.as_bytes()).as_deref(), Some(&b"t0k"[..]), "{value}");
        }
        let long = format!("Bearer {}", "a".repeat(LONGEST));
        for value in ["", "t0k", "Bearer ", "Basic Og==", "Basic dDBr", "Basic !", "Digest t0k", &long] {
            assert_eq!(token(value.as_bytes()), None, "{value}");
        }
    }
}

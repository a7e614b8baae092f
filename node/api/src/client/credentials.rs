//! HTTP credentials for a node that requires an access token, or for a proxy that requires a password.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode_str;
use zeroize::Zeroizing;

/// The value of an `Authorization` header. The `Debug` output omits the secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials(Zeroizing<String>);

impl Credentials {
    /// Creates bearer credentials. Returns `None` if `token` is empty or has characters other than visible
    /// ASCII.
    pub fn bearer(token: &str) -> Option<Self> {
        let is_token = !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic());
        is_token.then(|| Self(Zeroizing::new(["Bearer ", token].concat())))
    }

    /// Parses the part of a URL before the `@`, which is either `user:token` or only a token.
    pub(super) fn of_url(text: &str) -> Option<Self> {
        match text.split_once(':') {
            None => Self::bearer(text),
            // Reject an empty token: a script produces it from `user:$TOKEN@` if the variable is not set.
            Some((_, "")) => None,
            Some(_) => {
                let plain = Zeroizing::new(percent_decode_str(text).collect::<Vec<u8>>());
                Some(Self(Zeroizing::new(format!("Basic {}", STANDARD.encode(&*plain)))))
            }
        }
    }

    /// Returns the value of the `Authorization` header.
    pub(super) fn header(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Credentials")
    }
}

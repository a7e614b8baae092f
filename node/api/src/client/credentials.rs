//! What a client shows to a node that demands a token, or to a proxy that demands a password.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode_str;
use zeroize::Zeroizing;

/// The value of an `Authorization` header. It cannot be printed.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials(Zeroizing<String>);

impl Credentials {
    /// A token alone; `None` for a text that cannot be one.
    pub fn bearer(token: &str) -> Option<Self> {
        let is_token = !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic());
        is_token.then(|| Self(Zeroizing::new(["Bearer ", token].concat())))
    }

    /// The part of a URL before its `@`: `user:token`, or a token alone.
    pub(super) fn of_url(text: &str) -> Option<Self> {
        match text.split_once(':') {
            None => Self::bearer(text),
            // In a script, `user:$TOKEN@` becomes this if the variable is not set.
            Some((_, "")) => None,
            Some(_) => {
                let plain = Zeroizing::new(percent_decode_str(text).collect::<Vec<u8>>());
                Some(Self(Zeroizing::new(format!("Basic {}", STANDARD.encode(&*plain)))))
            }
        }
    }

    /// The header with its line break.
    pub(super) fn header(&self) -> String {
        format!("Authorization: {}\r\n", *self.0)
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Credentials")
    }
}

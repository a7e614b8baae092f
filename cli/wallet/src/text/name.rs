//! Defines the syntax of account, contact and contract names.

use std::fmt;
use std::str::FromStr;

use synod_files::read::plain;

/// The name of an account, contact or contract, matching `[a-z][a-z0-9-]{0,31}`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name(String);

/// The error for text that is not a valid account, contact or contract name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("a name has at most 32 characters, a to z, 0 to 9 and -, and begins with a letter")]
pub struct NameError;

impl AsRef<str> for Name {
    fn as_ref(&self) -> &str {
        &self.0
    }
}

impl FromStr for Name {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        let first = text.bytes().next().is_some_and(|byte| byte.is_ascii_lowercase());
        let rest =
            text.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-');
        if first && rest && text.len() <= 32 { Ok(Self(text.to_owned())) } else { Err(NameError) }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl Name {
    /// Returns `N` if this is the name of the test account `devN`.
    pub fn dev_index(&self) -> Option<u8> {
        let digit = self.0.strip_prefix("dev").filter(|digit| digit.len() == 1)?;
        digit.parse().ok()
    }
}

/// Strips the surrounding whitespace and invisible characters that copying can add to a name, address or id.
pub fn trim_pasted(text: &str) -> String {
    plain(text).trim().to_owned()
}

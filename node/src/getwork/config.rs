//! The `[getwork]` section of `node.toml`, which configures the server for external miners.

use std::fmt;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use synod_types::Address;
use synod_types::address::parse_address;

use crate::address_text;

/// The minimum password length outside test networks. Anyone who knows the password can mine for their own
/// account.
const SHORTEST_PASSWORD: usize = 12;
/// The maximum length of the user name and of the password.
const LONGEST: usize = 128;

/// The `[getwork]` section of `node.toml`, which configures the server for external miners.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct GetworkConfig {
    /// Whether the server for `getwork` miners runs.
    pub enabled: bool,
    /// The address on which the getwork server listens.
    pub listen: SocketAddr,
    /// The login name of miners whose rewards go to the account in `getwork.reward_to`. A miner may instead
    /// log in with an account address as its name, and is then paid at that address.
    pub user: String,
    /// The password that all miners share.
    pub password: Password,
    /// The account that receives the rewards of miners that log in as `getwork.user`. The default is
    /// `mining.reward_to`.
    #[serde(with = "address_text", skip_serializing_if = "Option::is_none")]
    pub reward_to: Option<Address>,
}

impl Default for GetworkConfig {
    fn default() -> Self {
        Self {
            enabled: false,
            listen: SocketAddr::from(([127, 0, 0, 1], 9332)),
            user: "synod".to_owned(),
            password: Password::default(),
            reward_to: None,
        }
    }
}

/// A password. Debug output does not show it.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Password(String);

impl Password {
    /// Wraps a string as a password.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Returns the password in plain text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Password(…)")
    }
}

impl GetworkConfig {
    /// Returns the first invalid setting and the reason. `testnet` comes from the genesis, and is `None` if
    /// the genesis has not been read yet.
    pub(crate) fn problem(&self, testnet: Option<bool>) -> Option<(&'static str, String)> {
        if !self.enabled {
            return None;
        }
        let fits = |text: &str| {
            (1..=LONGEST).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic())
        };
        if !fits(&self.user) || self.user.contains(':') || parse_address(&self.user).is_ok() {
            let problem = "must be a name of 1 to 128 visible characters without a colon, and not an address";
            return Some(("getwork.user", problem.to_owned()));
        }
        if !fits(self.password.as_str()) {
            let problem = "must be 1 to 128 visible characters when getwork is enabled";
            return Some(("getwork.password", problem.to_owned()));
        }
        if testnet == Some(false) && self.password.as_str().len() < SHORTEST_PASSWORD {
            let problem = format!("must have at least {SHORTEST_PASSWORD} characters outside test networks");
            return Some(("getwork.password", problem));
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(user: &str, password: &str) -> GetworkConfig {
        let password = Password::new(password);
        GetworkConfig { enabled: true, user: user.to_owned(), password, ..GetworkConfig::default() }
    }

    #[test]
    fn the_error_for_weak_or_invalid_credentials_names_the_setting() {
        let problem = |user: &str, password: &str, testnet| {
            config(user, password).problem(testnet).map_or("", |(key, _)| key)
        };
        assert_eq!(problem("synod", "synod", None), "");
        assert_eq!(problem("synod", "synod", Some(true)), "");
        assert_eq!(problem("synod", "synod", Some(false)), "getwork.password");
        assert_eq!(
            problem("synod", "a long password".split(' ').next().unwrap_or(""), Some(false)),
            "getwork.password"
        );
        assert_eq!(problem("synod", "twelve-chars", Some(false)), "");
        assert_eq!(problem("synod", "", None), "getwork.password");
        assert_eq!(problem("a:b", "x", None), "getwork.user");
        assert_eq!(problem("", "x", None), "getwork.user");
        assert_eq!(problem("0x0000000000000000000000000000000000000001", "x", None), "getwork.user");
        assert_eq!(
            GetworkConfig::default().problem(Some(false)),
            None,
            "a disabled server needs no settings"
        );
    }

    #[test]
    fn a_password_is_not_printed() {
        assert!(!format!("{:?}", config("synod", "hunter2")).contains("hunter2"));
    }
}

//! Authenticates miners with HTTP basic authentication (RFC 7617), and determines the account that each one
//! mines for.
//!
//! All users share one password. The configured user name mines for the configured address. A user name that
//! is an address mines for that address, so several miners can share a server and keep their own rewards. As
//! in mining pools, either form may be followed by a dot and a worker name, which is ignored.
//!
//! Credentials are compared as hashes in constant time, so response times reveal nothing about them.

use synod_api::recipient::UnsafeRecipient;
use synod_types::address::parse_address;
use synod_types::hash::sha256;
use synod_types::{Address, B256};

use super::config::GetworkConfig;
use crate::serving::authorization::{constant_time_eq, parse_basic_credentials};

/// The server's credentials, as hashes.
#[derive(Debug)]
pub(super) struct Credentials {
    user: B256,
    password: B256,
    reward_to: Option<Address>,
    allows_unsafe_recipient: bool,
}

/// The reason why a miner's request is denied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Denied {
    /// The credentials are missing or wrong.
    Unknown,
    /// The credentials are right, but there is no address for the reward.
    NoReward,
    /// The password is right, but the user name is an address at which the reward would be lost.
    Unsafe(UnsafeRecipient),
}

impl Credentials {
    /// Hashes the configured credentials. `reward_to` receives the rewards of the configured user.
    pub(super) fn new(
        config: &GetworkConfig,
        reward_to: Option<Address>,
        allows_unsafe_recipient: bool,
    ) -> Self {
        Self {
            user: digest(config.user.as_bytes()),
            password: digest(config.password.as_str().as_bytes()),
            reward_to,
            allows_unsafe_recipient,
        }
    }

    /// Checks an `Authorization` header, and returns the account that the request mines for.
    pub(super) fn authenticate(&self, authorization: Option<&[u8]>) -> Result<Address, Denied> {
        let given = authorization.and_then(parse_basic_credentials);
        // Compare even if the header is missing or malformed, so that all rejections take the same time.
        let (user, password) = given.unwrap_or_default();
        let is_password = constant_time_eq(&digest(&password), &self.password);
        let without_worker = user.split(|byte| *byte == b'.').next().unwrap_or_default();
        // The configured name may contain a dot itself.
        let is_user = constant_time_eq(&digest(&user), &self.user)
            | constant_time_eq(&digest(without_worker), &self.user);
        let address = str::from_utf8(without_worker).ok().and_then(|text| parse_address(text).ok());
        match (is_password, is_user, address) {
            (true, true, _) => self.reward_to.ok_or(Denied::NoReward),
            (true, false, Some(address)) => match UnsafeRecipient::of(address, false) {
                Some(reason) if !self.allows_unsafe_recipient => Err(Denied::Unsafe(reason)),
                _ => Ok(address),
            },
            _ => Err(Denied::Unknown),
        }
    }
}

fn digest(text: &[u8]) -> B256 {
    sha256(&[b"synod/getwork/credentials/v1", text])
}

#[cfg(test)]
mod tests {
    use super::super::config::Password;
    use super::*;

    fn credentials(reward_to: Option<Address>) -> Credentials {
        let config = GetworkConfig {
            enabled: true,
            user: "miner".to_owned(),
            password: Password::new("a:b"),
            ..GetworkConfig::default()
        };
        Credentials::new(&config, reward_to, false)
    }

    #[test]
    fn an_unsafe_address_is_denied_as_a_user_name_unless_it_is_allowed() {
        // 0x0000000000000000000000000000000000000000:a:b
        let zero = b"Basic MHgwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwOmE6Yg==";
        let strict = credentials(None);
        assert_eq!(strict.authenticate(Some(zero)), Err(Denied::Unsafe(UnsafeRecipient::Zero)));
        let lenient = Credentials { allows_unsafe_recipient: true, ..strict };
        assert_eq!(lenient.authenticate(Some(zero)), Ok(Address::ZERO));
    }

    #[test]
    fn the_configured_user_mines_for_the_reward_address_and_an_address_user_for_itself() {
        let reward = Address::repeat_byte(7);
        let credentials = credentials(Some(reward));
        // miner:a:b
        assert_eq!(credentials.authenticate(Some(b"Basic bWluZXI6YTpi")), Ok(reward));
        assert_eq!(credentials.authenticate(Some(b"basic  bWluZXI6YTpi ")), Ok(reward));
        // 0x0000000000000000000000000000000000000001:a:b
        let address = b"Basic MHgwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAxOmE6Yg==";
        let one: Address = "0x0000000000000000000000000000000000000001".parse().unwrap();
        assert_eq!(credentials.authenticate(Some(address)), Ok(one));
    }

    #[test]
    fn a_worker_suffix_after_the_user_name_is_accepted() {
        let reward = Address::repeat_byte(7);
        let credentials = credentials(Some(reward));
        // miner.rig1:a:b
        assert_eq!(credentials.authenticate(Some(b"Basic bWluZXIucmlnMTphOmI=")), Ok(reward));
        // 0x0000000000000000000000000000000000000001.rig1:a:b
        let worker = b"Basic MHgwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAxLnJpZzE6YTpi";
        let one: Address = "0x0000000000000000000000000000000000000001".parse().unwrap();
        assert_eq!(credentials.authenticate(Some(worker)), Ok(one));
        // .rig1:a:b
        assert_eq!(credentials.authenticate(Some(b"Basic LnJpZzE6YTpi")), Err(Denied::Unknown));
    }

    #[test]
    fn wrong_credentials_or_a_missing_reward_address_are_denied() {
        let credentials = credentials(Some(Address::repeat_byte(7)));
        let wrong: [Option<&[u8]>; 8] = [
            None,
            Some(b""),
            Some(b"Basic"),
            Some(b"Basic bWluZXI6"),         // miner:
            Some(b"Basic bWluZXI6YTpiYg=="), // miner:a:bb
            Some(b"Basic bWluZXI"),          // miner, no colon
            Some(b"Bearer bWluZXI6YTpi"),
            Some(&[b'B'; 4096]),
        ];
        for value in wrong {
            assert_eq!(credentials.authenticate(value), Err(Denied::Unknown), "{value:?}");
        }
        let nobody = super::tests::credentials(None);
        assert_eq!(nobody.authenticate(Some(b"Basic bWluZXI6YTpi")), Err(Denied::NoReward));
    }
}

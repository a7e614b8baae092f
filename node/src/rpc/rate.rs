//! Rate limits with one token bucket per client, which is an IP address or a named caller (RPC-1).
//!
//! The table of buckets is bounded. When the table is full, buckets that have refilled completely are
//! dropped, because they are equivalent to new buckets. If there are none, new clients share one of two
//! buckets: one for remote clients and one for loopback.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use synod_network::bucket::Bucket;
use tokio::time::Instant;

use super::limits::Rate;
use crate::serving::client::Client;

/// The maximum number of clients that have their own token bucket.
const ADDRESSES: usize = 4096;
/// The longest time that rate limiting may delay an RPC call; a call that would wait longer is rejected. Each
/// connection has only one call waiting at a time, so such a delay occurs only if the configured rate is very
/// low.
const LONGEST_WAIT: Duration = Duration::from_mins(1);

/// The rate limiters of all clients.
#[derive(Debug)]
pub(crate) struct Rates {
    stranger: Rate,
    loopback: Rate,
    buckets: Mutex<HashMap<Client, Bucket>>,
}

impl Rates {
    pub(crate) fn new(stranger: Rate, loopback: Rate) -> Self {
        Self { stranger, loopback, buckets: Mutex::new(HashMap::new()) }
    }

    /// Takes a token from the address's bucket. Returns false if the bucket is empty.
    pub(crate) fn try_take_token(&self, address: IpAddr) -> bool {
        self.try_take_token_at(address, Instant::now())
    }

    /// Waits for a token from the client's bucket, in order of arrival. Returns false if the wait would
    /// exceed `LONGEST_WAIT`.
    pub(crate) async fn wait_for_token(&self, client: &Client) -> bool {
        let Some(wait) = self.reserve(client, Instant::now(), LONGEST_WAIT) else { return false };
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        true
    }

    /// Returns true if the address's bucket has a token, without taking it.
    pub(crate) fn has_token(&self, address: IpAddr) -> bool {
        let mut buckets = self.buckets.lock().unwrap_or_else(PoisonError::into_inner);
        let key = Client::from(address);
        let key = if buckets.len() >= ADDRESSES && !buckets.contains_key(&key) {
            overflow_bucket_key(&key)
        } else {
            key
        };
        buckets.get_mut(&key).is_none_or(|bucket| bucket.has_token(Instant::now().into_std()))
    }

    fn try_take_token_at(&self, address: IpAddr, now: Instant) -> bool {
        self.reserve(&address.into(), now, Duration::ZERO).is_some()
    }

    fn reserve(&self, client: &Client, now: Instant, longest: Duration) -> Option<Duration> {
        let rate = if client.is_local() { self.loopback } else { self.stranger };
        let now = now.into_std();
        let mut buckets = self.buckets.lock().unwrap_or_else(PoisonError::into_inner);
        let mut key = client.clone();
        if buckets.len() >= ADDRESSES && !buckets.contains_key(&key) {
            buckets.retain(|_, bucket| !bucket.is_full(now));
            if buckets.len() >= ADDRESSES {
                key = overflow_bucket_key(client);
            }
        }
        buckets
            .entry(key)
            .or_insert_with(|| Bucket::new(rate.burst, rate.per_second, now))
            .reserve(now, longest)
    }
}

/// Returns the key of the token bucket that a new client shares with others when the table of per-client
/// buckets is full. There is one such bucket for local clients, and one for remote clients.
fn overflow_bucket_key(client: &Client) -> Client {
    Client::Address(IpAddr::V6(if client.is_local() { Ipv6Addr::LOCALHOST } else { Ipv6Addr::UNSPECIFIED }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rates() -> Rates {
        Rates::new(Rate { per_second: 2, burst: 3 }, Rate { per_second: 1000, burst: 1000 })
    }

    fn remote_address(number: u32) -> IpAddr {
        IpAddr::from((0x0a00_0000 + number).to_be_bytes())
    }

    #[test]
    fn rpc_1_an_address_gets_its_burst_and_then_its_rate() {
        let rates = rates();
        let start = Instant::now();
        let taken =
            |millis: u64| rates.try_take_token_at(remote_address(1), start + Duration::from_millis(millis));
        assert_eq!([taken(0), taken(0), taken(0), taken(0)], [true, true, true, false]);
        assert_eq!([taken(499), taken(500), taken(501)], [false, true, false]);
        assert!(rates.try_take_token_at(remote_address(2), start), "another address has a bucket of its own");
    }

    #[test]
    fn rpc_1_calls_beyond_the_burst_wait_in_line() {
        let rates = rates();
        let now = Instant::now();
        let wait = || {
            rates.reserve(&remote_address(1).into(), now, Duration::from_secs(1)).map(|wait| wait.as_millis())
        };
        let waits: Vec<_> = std::iter::repeat_with(wait).take(7).collect();
        assert_eq!(waits, [Some(0), Some(0), Some(0), Some(500), Some(1_000), None, None]);
    }

    #[test]
    fn checking_for_a_token_does_not_consume_it() {
        let never_refilled = Rate { per_second: 0, burst: 3 };
        let rates = Rates::new(never_refilled, never_refilled);
        assert!((0..10).all(|_| rates.has_token(remote_address(1))));
        assert!((0..3).all(|_| rates.try_take_token(remote_address(1))));
        assert!(!rates.has_token(remote_address(1)) && rates.has_token(remote_address(2)));
    }

    #[test]
    fn loopback_has_a_higher_but_finite_limit() {
        let rates = rates();
        let now = Instant::now();
        let home: IpAddr = "127.0.0.1".parse().unwrap();
        assert_eq!((0..5000).filter(|_| rates.try_take_token_at(home, now)).count(), 1000);
    }

    #[test]
    fn each_named_caller_has_its_own_bucket() {
        let rates = rates();
        let now = Instant::now();
        for name in ["alice", "bob"] {
            let taken = |_: &u32| rates.reserve(&Client::Named(name.into()), now, Duration::ZERO).is_some();
            assert_eq!((0..10).filter(taken).count(), 3);
        }
    }

    #[test]
    fn the_table_is_bounded_and_further_addresses_share_a_bucket() {
        let rates = rates();
        let now = Instant::now();
        for number in 0..ADDRESSES as u32 {
            assert!(rates.try_take_token_at(remote_address(number), now));
        }
        let beyond =
            (0..100).filter(|number| rates.try_take_token_at(remote_address(1 << 20 | number), now)).count();
        assert_eq!(beyond, 3);
        assert!(rates.buckets.lock().unwrap().len() <= ADDRESSES + 1);
        assert!(
            rates.try_take_token_at("127.0.0.1".parse().unwrap(), now),
            "strangers use up nothing of this machine"
        );
        let later = now + Duration::from_mins(1);
        assert!(rates.try_take_token_at(remote_address(1 << 21), later));
        assert_eq!(rates.buckets.lock().unwrap().len(), 1);
    }
}

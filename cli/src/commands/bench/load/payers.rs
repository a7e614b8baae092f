//! Creates and funds the sending accounts of a load test, and signs their transfers.

use std::time::{Duration, Instant};

use serde_json::json;
use synod_api::codes;
use synod_api::types::{AccountView, FeesView, StatusView};
use synod_client::failure::{Failure, Outcome};
use synod_types::address::{address_of, format_address};
use synod_types::amount::SYN;
use synod_types::hash::sha256;
use synod_types::test_accounts::{DEV_ACCOUNTS, dev_key};
use synod_types::{
    Address, B256, Bytes, Gas, NativeTransaction, SecretKey, Transaction, TransactionId, U256,
};

use super::connection::Connection;
use super::lane::{self, Item};
use super::network::{Network, check_not_interrupted};
use super::recipients;

/// The initial balance of each sending account, in SYN.
const FUNDS_SYN: u128 = 10;
/// The maximum number of pending transactions that each dev account may have while it funds the benchmark's
/// senders.
const NONCES: u64 = 64;
/// The timeout for funding the sending accounts.
const TIMEOUT: Duration = Duration::from_mins(1);

/// The parameters needed to sign a transfer: the network's identity and the fees to offer.
pub(crate) struct Terms {
    pub(crate) chain_id: u64,
    genesis: B256,
    pub(crate) max_fee: u128,
    pub(crate) max_tip: u128,
}

/// The sending accounts of a load test, with their next nonces.
pub(crate) struct Payers {
    pub(crate) keys: Vec<(SecretKey, Address)>,
    next_nonce: Vec<u64>,
    /// The number of genesis [`recipients`] that are paid in turn, or 0 if the senders pay each other.
    recipients: u32,
}

impl Payers {
    /// Creates and funds `count` accounts. The keys are random, so no earlier benchmark has used their
    /// nonces.
    pub(crate) fn funded(count: u32, terms: &Terms, network: &Network) -> Outcome<Self> {
        let salt = random_salt()?;
        let key = |number: u32| {
            let key =
                SecretKey::from_seed(&sha256(&[b"synod/bench/payer/v1", &salt, &number.to_be_bytes()]).0);
            let address = address_of(&key.public());
            (key, address)
        };
        let keys: Vec<_> = (0..count).map(key).collect();
        fund(&keys.iter().map(|(_, address)| *address).collect::<Vec<_>>(), terms, network)?;
        Ok(Self { keys, next_nonce: vec![0; count as usize], recipients: 0 })
    }

    /// Directs the transfers to this many genesis [`recipients`]. With 0, the senders pay each other.
    pub(crate) fn with_genesis_recipients(self, recipients: u32) -> Self {
        Self { recipients, ..self }
    }

    /// Signs `count` transfers in parallel. The accounts send in turn, and each account always uses the same
    /// connection (lane).
    pub(crate) fn sign_and_schedule_transfers(
        &mut self,
        terms: &Terms,
        rate: u32,
        count: u32,
        lanes: usize,
    ) -> (Vec<Vec<Item>>, Vec<TransactionId>) {
        schedule_round_robin(&mut self.next_nonce, rate, count, lanes, |payer, payee, nonce| {
            // The turn follows from the nonce, so a later load step continues with unpaid recipients.
            let turn = nonce * self.keys.len() as u64 + payer as u64;
            let to = match self.recipients {
                0 => self.keys[payee].1,
                accounts => recipients::address(turn % u64::from(accounts)),
            };
            let (id, transaction) = terms.transfer(&self.keys[payer].0, nonce, to, U256::from(1));
            (id, load_item(&transaction, Duration::ZERO, 0).hex)
        })
    }
}

/// Returns a random salt from which to derive new keys.
pub(super) fn random_salt() -> Outcome<[u8; 32]> {
    let mut salt = [0; 32];
    getrandom::fill(&mut salt).map_err(|error| {
        Failure::failed(codes::BENCH, format!("cannot get random bytes from the operating system: {error}"))
    })?;
    Ok(salt)
}

/// Schedules `count` transfers round-robin among the accounts, and advances `next_nonce`. The callback `sign`
/// takes the payer's index, the payee's index and the nonce, and returns the transaction's id and hex
/// encoding.
pub(super) fn schedule_round_robin(
    next_nonce: &mut [u64],
    rate: u32,
    count: u32,
    lanes: usize,
    sign: impl Fn(usize, usize, u64) -> (TransactionId, Box<[u8]>) + Sync,
) -> (Vec<Vec<Item>>, Vec<TransactionId>) {
    let payers = next_nonce.len();
    let firsts = &*next_nonce;
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let sign = &|number: u32| {
        let payer = number as usize % payers;
        let round = number as usize / payers;
        let (id, hex) = sign(payer, (payer * 7 + round + 1) % payers, firsts[payer] + round as u64);
        let due = Duration::from_secs_f64(f64::from(number) / f64::from(rate));
        (payer % lanes, id, Item { due, number, hex })
    };
    let numbers: Vec<u32> = (0..count).collect();
    let signed: Vec<(usize, TransactionId, Item)> = std::thread::scope(|scope| {
        let parts = numbers.chunks(numbers.len().div_ceil(cores).max(1));
        let parts: Vec<_> = parts
            .map(|part| scope.spawn(move || part.iter().map(|number| sign(*number)).collect::<Vec<_>>()))
            .collect();
        parts.into_iter().flat_map(|part| part.join().expect("signing does not panic")).collect()
    });
    let mut items = Vec::new();
    let mut ids = Vec::with_capacity(signed.len());
    items.resize_with(lanes, Vec::new);
    for (lane, id, item) in signed {
        items[lane].push(item);
        ids.push(id);
    }
    for (payer, next) in next_nonce.iter_mut().enumerate() {
        *next += (count as usize).saturating_sub(payer).div_ceil(payers) as u64;
    }
    (items, ids)
}

impl Terms {
    /// Derives the signing parameters from a node's status and its current fees.
    pub(crate) fn of(status: &StatusView, connection: &mut Connection) -> Outcome<Self> {
        let fees: FeesView = connection.call("synod_fees", json!([]))?;
        let max_tip = fees.suggested_tip.max(1);
        Ok(Self {
            chain_id: status.chain_id,
            genesis: status.genesis_hash,
            max_fee: fees.base_fee.max(fees.next_base_fee).saturating_mul(4).saturating_add(max_tip),
            max_tip,
        })
    }

    pub(crate) fn transfer(
        &self,
        key: &SecretKey,
        nonce: u64,
        to: Address,
        value: U256,
    ) -> (TransactionId, Transaction) {
        let native = NativeTransaction {
            chain_id: self.chain_id,
            sender: key.public(),
            nonce,
            max_fee: self.max_fee,
            max_tip: self.max_tip,
            gas_limit: Gas(21_000),
            to: Some(to),
            value,
            data: Bytes::new(),
            access_list: Vec::new(),
            valid_until: None,
        };
        let id = TransactionId(sha256(&[&native.signed_bytes(self.genesis)]));
        (id, Transaction::Native(native.sign(self.genesis, key)))
    }
}

/// Funds `accounts` from the dev accounts. Waits until every node has executed these payments, because every
/// node will receive transfers from the new accounts.
pub(crate) fn fund(accounts: &[Address], terms: &Terms, network: &Network) -> Outcome<()> {
    let begun = Instant::now();
    let mut connections = network.nodes.iter().map(Connection::open).collect::<Outcome<Vec<_>>>()?;
    let mut shares = Vec::new();
    for dev in 0..DEV_ACCOUNTS {
        let key = dev_key(dev);
        let address = address_of(&key.public());
        let to = accounts.iter().skip(usize::from(dev)).step_by(usize::from(DEV_ACCOUNTS));
        let to: Vec<Address> = to.copied().collect();
        shares.push((key, address, fetch_nonce(&mut connections[0], address)?, to));
    }
    let value = U256::from(FUNDS_SYN) * U256::from(SYN);
    loop {
        let mut open = 0;
        for (key, address, first, to) in &shares {
            let at = fetch_nonce(&mut connections[0], *address)?;
            let done = usize::try_from(at.saturating_sub(*first)).unwrap_or(usize::MAX).min(to.len());
            // The mempool limits the pending transactions per sender, so submit only the next window of
            // nonces.
            let now = &to[done..to.len().min(done + NONCES as usize)];
            open += now.len();
            let items: Vec<Item> = now
                .iter()
                .zip(at..)
                .map(|(to, nonce)| load_item(&terms.transfer(key, nonce, *to, value).1, Duration::ZERO, 0))
                .collect();
            let give_up = Instant::now() + TIMEOUT;
            lane::submit(&mut connections[0], "synod_submit", &items, Instant::now(), give_up)?;
        }
        if open == 0 {
            break;
        }
        pause_for_funding(begun)?;
    }
    for connection in &mut connections[1..] {
        for (_, address, first, to) in &shares {
            while fetch_nonce(connection, *address)? < first + to.len() as u64 {
                pause_for_funding(begun)?;
            }
        }
    }
    Ok(())
}

/// Pauses between two checks of whether the accounts have been funded.
///
/// # Errors
/// Fails if funding has timed out, or if the user has pressed Ctrl-C.
pub(super) fn pause_for_funding(begun: Instant) -> Outcome<()> {
    if begun.elapsed() > TIMEOUT {
        let message = "timed out while funding the sending accounts from dev0 to dev9";
        return Err(Failure::failed(codes::BENCH, message)
            .hint("use a test network on which dev0 to dev9 are funded"));
    }
    check_not_interrupted()?;
    std::thread::sleep(Duration::from_millis(50));
    Ok(())
}

pub(crate) fn load_item(transaction: &Transaction, due: Duration, number: u32) -> Item {
    let hex = alloy_primitives::hex::encode(transaction.to_bytes());
    Item { due, number, hex: hex.into_bytes().into() }
}

pub(crate) fn fetch_nonce(connection: &mut Connection, address: Address) -> Outcome<u64> {
    let account: AccountView = connection.call("synod_account", json!([format_address(&address)]))?;
    Ok(account.nonce)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn successive_steps_pay_every_genesis_recipient_before_any_is_paid_again() {
        let terms = Terms { chain_id: 1, genesis: B256::ZERO, max_fee: 1, max_tip: 1 };
        let keys = (0..3).map(|dev| (dev_key(dev), Address::ZERO)).collect();
        let mut payers = Payers { keys, next_nonce: vec![0; 3], recipients: 12 };
        let mut sent = String::new();
        for _step in 0..2 {
            let (lanes, _) = payers.sign_and_schedule_transfers(&terms, 1, 6, 1);
            for item in &lanes[0] {
                sent.push_str(&String::from_utf8_lossy(&item.hex));
            }
        }
        for (address, _) in recipients::balances(12) {
            let hex = alloy_primitives::hex::encode(address);
            assert_eq!(sent.matches(hex.as_str()).count(), 1, "{address}");
        }
    }
}

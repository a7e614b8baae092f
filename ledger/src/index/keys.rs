//! Encodes the entries of the index tables. Each key starts with its kind, and contains a six-byte block height.
//!
//! | table set | key | value |
//! |---|---|---|
//! | receipts | `r` height, index | the receipt |
//! | | `i` eight bytes of a transaction's id, height, index | |
//! | | `k` height | eight bytes of the block's hash |
//! | | `h` these eight bytes, height | |
//! | | `b` height | the bloom filter, if the block has events |
//! | | `e` contract, height | |
//! | | `a` account, place | |
//! | | `c` account, place; `t` holder, place | the [`Movement`] |
//! | state | `o` the name of an entry, height | its value before the block; nothing if it had none |
//! | | `d` the hash of code, height | the code, if an entry named it before the block and not after it |
//! | | `y` height | the system record after the block |
//!
//! A *place* is a position in an account's history. Its bits are inverted, so the newest entry sorts first.
//!
//! A stored receipt is decoded with its stored length as the limit. A constant that fits the largest gas
//! limit would let one damaged length allocate over 100 GB.

use std::collections::BTreeSet;

use synod_types::{Address, B256, BlockHash, Bytes, Gas, Height, Log, Receipt, TransactionId, U256, codec};

use crate::account_history::{Movement, MovementKind, MovementPlace};
use crate::compact::{Input, put_number};
use crate::recent::Executed;
use crate::snapshot::named_code;
use crate::state::item::{Item, Name};
use crate::state::{StateRead, System};

pub(super) const RECEIPT: u8 = b'r';
pub(super) const ID: u8 = b'i';
pub(super) const BLOCK: u8 = b'k';
pub(super) const HASH: u8 = b'h';
pub(super) const BLOOM: u8 = b'b';
pub(super) const EVENTS: u8 = b'e';
pub(super) const NAMED: u8 = b'a';
pub(super) const MONEY: u8 = b'c';
pub(super) const TOKENS: u8 = b't';
pub(super) const BEFORE: u8 = b'o';
pub(super) const CODE: u8 = b'd';
pub(super) const SYSTEM: u8 = b'y';

const HIGHEST: u64 = (1 << 48) - 1;

pub(super) fn height_bytes(height: u64) -> [u8; 6] {
    let [_, _, rest @ ..] = height.min(HIGHEST).to_be_bytes();
    rest
}

pub(super) fn height_of(key: &[u8]) -> Option<u64> {
    let (at, inverted) = match *key.first()? {
        RECEIPT | BLOCK | BLOOM | SYSTEM => (1, 0),
        ID | HASH => (9, 0),
        EVENTS => (21, 0),
        NAMED | MONEY | TOKENS => (21, HIGHEST),
        BEFORE | CODE => (key.len().checked_sub(6)?, 0),
        _ => return None,
    };
    Some(key.get(at..at + 6)?.iter().fold(0, |height, byte| height << 8 | u64::from(*byte)) ^ inverted)
}

/// Shortens a hash to eight bytes for use in keys. The bytes come from the middle, because a proof-of-work
/// hash has zeros at one end.
pub(crate) fn short_hash(hash: &B256) -> &[u8] {
    &hash[8..16]
}

pub(super) fn place_bytes(place: MovementPlace) -> [u8; 14] {
    let mut bytes = [0; 14];
    bytes[..6].copy_from_slice(&height_bytes(place.height.0));
    bytes[6..10].copy_from_slice(&place.index.to_be_bytes());
    bytes[10..].copy_from_slice(&place.part.to_be_bytes());
    bytes.map(|byte| !byte)
}

/// A buffer of unsorted key-value entries for a new index table.
#[derive(Default)]
pub(super) struct Batch {
    /// The concatenated entries. Each consists of the key length (1 byte), the value length (4 bytes), the
    /// key and the value.
    bytes: Vec<u8>,
    /// One pair for each buffered entry: the first eight bytes of its key as an integer, which speeds up
    /// sorting, and the entry's offset in `bytes`.
    entries: Vec<(u64, usize)>,
}

/// The combined size of an entry's key length and value length fields, in bytes.
const LENGTHS: usize = 5;

impl Batch {
    fn add(&mut self, kind: u8, key: &[&[u8]], value: impl FnOnce(&mut Vec<u8>)) {
        let start = self.bytes.len();
        let mut first = [0; 8];
        self.bytes.extend([0; LENGTHS].into_iter().chain([kind]));
        key.iter().for_each(|part| self.bytes.extend_from_slice(part));
        let middle = self.bytes.len();
        first.iter_mut().zip(&self.bytes[start + LENGTHS..]).for_each(|(to, from)| *to = *from);
        value(&mut self.bytes);
        let value_bytes = u32::try_from(self.bytes.len() - middle).expect("no receipt is that long");
        self.bytes[start] = u8::try_from(middle - start - LENGTHS).expect("keys are short");
        self.bytes[start + 1..start + LENGTHS].copy_from_slice(&value_bytes.to_le_bytes());
        self.entries.push((u64::from_be_bytes(first), start));
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn sorted(&mut self) -> impl Iterator<Item = (&[u8], &[u8])> {
        let bytes = &self.bytes;
        let entry = move |start: usize| {
            let ([key, value @ ..], rest) = bytes[start..].split_first_chunk::<LENGTHS>().expect("an entry");
            let (key, rest) = rest.split_at(usize::from(*key));
            (key, &rest[..u32::from_le_bytes(*value) as usize])
        };
        // Sort by prefix first, and by full key only within a group. Keys with the same prefix mostly belong
        // to one account and were added in ascending or descending order, so the second sort reads each key
        // once, just before it is written.
        self.entries.sort_unstable_by_key(|(first, start)| u128::from(*first) << 64 | *start as u128);
        self.entries.chunk_by_mut(|left, right| left.0 == right.0).flat_map(move |alike| {
            alike.sort_unstable_by_key(|(_, start)| entry(*start).0);
            alike.iter().map(move |(_, start)| entry(*start))
        })
    }

    pub(super) fn add_block_hash(&mut self, height: Height, hash: &BlockHash) {
        self.add(BLOCK, &[&height_bytes(height.0)], |value| value.extend_from_slice(short_hash(&hash.0)));
        self.add(HASH, &[short_hash(&hash.0), &height_bytes(height.0)], |_| {});
    }

    /// Adds a block's entries for the `receipts` tables: its hash, receipts, event lookups and account
    /// history.
    pub(super) fn add_receipt_entries(&mut self, block: &Executed) {
        let height = height_bytes(block.height().0);
        self.add_block_hash(block.height(), &block.hash);
        for (index, receipt) in (0_u32..).zip(&block.receipts) {
            let index = index.to_be_bytes();
            self.add(RECEIPT, &[&height, &index], |value| write_receipt(receipt, value));
            self.add(ID, &[short_hash(&receipt.transaction.0), &height, &index], |_| {});
        }
        if !block.commitment.logs_bloom.is_zero() {
            self.add(BLOOM, &[&height], |value| {
                value.extend_from_slice(block.commitment.logs_bloom.as_slice());
            });
        }
        let logs = block.receipts.iter().flat_map(|receipt| &receipt.logs);
        for contract in logs.map(|log| &log.address).collect::<BTreeSet<_>>() {
            self.add(EVENTS, &[contract.as_slice(), &height], |_| {});
        }
        block.for_each_movement(&mut |account, movement| self.add_movement(account, movement));
    }

    pub(super) fn add_movement(&mut self, account: &Address, movement: &Movement) {
        let place = place_bytes(movement.place);
        match key_tag_of(movement.kind) {
            NAMED => self.add(NAMED, &[account.as_slice(), &place[..10]], |_| {}),
            kind => self
                .add(kind, &[account.as_slice(), &place], |value| write_movement(account, movement, value)),
        }
    }

    pub(super) fn add_system_state(&mut self, height: Height, system: System) {
        self.add(SYSTEM, &[&height_bytes(height.0)], |value| Item::System(system).write_value(value));
    }

    /// Adds a block's entries for the `state` tables: the previous values of everything that the block
    /// changed.
    pub(super) fn add_state_entries(&mut self, block: &Executed) {
        self.add_system_state(block.height(), block.view.system());
        let Some(diff) = &block.diff else { return };
        let accounts = diff.accounts.iter().map(|change| Item::account(change.address, &change.before));
        let records = diff.records.iter().map(|change| Item::record(change.key, change.before));
        let mut encoded = Vec::new();
        let mut released = BTreeSet::new();
        for (name, item) in accounts.chain(records) {
            released.extend(item.as_ref().and_then(named_code));
            encoded.clear();
            name.write(&mut encoded);
            self.add(BEFORE, &[&encoded, &height_bytes(block.height().0)], |value| {
                item.iter().for_each(|item| item.write_value(value));
            });
        }
        // A snapshot contains only code that is in use, so code that the block stops referencing is saved for
        // historical queries.
        for hash in diff.accounts.iter().filter_map(|change| change.after.code_hash.as_deref()) {
            released.remove(hash);
        }
        for (hash, code) in released.iter().filter_map(|hash| Some((hash, block.view.code(hash)?))) {
            self.add(CODE, &[hash.as_slice(), &height_bytes(block.height().0)], |value| {
                value.extend_from_slice(&code);
            });
        }
    }
}

/// Decodes a [`BEFORE`] entry into a state key and the value that the key had before the block.
pub(super) fn read_previous_value(key: &[u8], value: &[u8]) -> Option<(Name, Option<Item>)> {
    let name = Name::read(&mut Input(key.get(1..)?))?;
    Some((name, if value.is_empty() { None } else { Some(name.read_value(&mut Input(value))?) }))
}

/// Encodes a receipt, using a compact form for plain transfers and the canonical encoding otherwise.
pub(super) fn write_receipt(receipt: &Receipt, out: &mut Vec<u8>) {
    let Receipt { transaction, succeeded, gas_used, effective_fee, created, output, logs } = receipt;
    let is_plain = *succeeded && created.is_none() && output.is_empty() && logs.is_empty();
    out.push(u8::from(is_plain));
    if !is_plain {
        return codec::encode_into(out, receipt);
    }
    out.extend_from_slice(transaction.0.as_slice());
    put_number(out, U256::from(gas_used.0));
    put_number(out, U256::from(*effective_fee));
}

pub(super) fn read_receipt(bytes: &[u8]) -> Option<Receipt> {
    let mut input = Input(bytes);
    if input.byte()? == 0 {
        return read_canonical_receipt(input);
    }
    Some(Receipt {
        transaction: TransactionId(input.array()?.into()),
        succeeded: true,
        gas_used: Gas(input.number()?),
        effective_fee: input.number()?,
        created: None,
        output: Default::default(),
        logs: Vec::new(),
    })
}

/// Decodes the canonical encoding of a receipt, allocating only for bytes that are present.
///
/// [`codec::decode`] needs a constant limit, and allocates up to that limit for a damaged length. No constant
/// suits receipts: a byte of an event costs 8 gas, and a genesis may allow 10^12 gas in a block.
fn read_canonical_receipt(mut input: Input<'_>) -> Option<Receipt> {
    let mut receipt = Receipt {
        transaction: TransactionId(input.array()?.into()),
        succeeded: input.flag()?,
        gas_used: Gas(u64::from_be_bytes(input.array()?)),
        effective_fee: u128::from_be_bytes(input.array()?),
        created: if input.flag()? { Some(input.array()?.into()) } else { None },
        output: Bytes::copy_from_slice(input.list(1)?),
        logs: Vec::new(),
    };
    for _ in 0..u64::from_be_bytes(input.array()?) {
        receipt.logs.push(Log {
            address: input.array()?.into(),
            topics: input.list(32)?.as_chunks::<32>().0.iter().map(B256::from).collect(),
            data: Bytes::copy_from_slice(input.list(1)?),
        });
    }
    input.is_empty().then_some(receipt)
}

fn key_tag_of(kind: MovementKind) -> u8 {
    match kind {
        MovementKind::Transaction => NAMED,
        MovementKind::Token | MovementKind::Nft => TOKENS,
        _ => MONEY,
    }
}

const KINDS: [MovementKind; 7] = {
    use MovementKind::{Contract, Genesis, Minted, Nft, Reward, Tips, Token};
    [Contract, Tips, Reward, Genesis, Token, Nft, Minted]
};

/// The tag byte that precedes a full 20-byte address in an account history entry.
const WRITTEN: u8 = 3;
/// The tag byte that precedes a full address in account history entries written by release 0.3.0. For
/// transfers made by contract code, that release only guessed the other party, so readers ignore the address
/// in such entries.
const WRITTEN_EARLIER: u8 = 2;

/// Encodes one entry of the history of `account`. To save space, a tag byte says whether each address in the
/// entry is absent, equals `account`, or follows in full.
fn write_movement(account: &Address, movement: &Movement, out: &mut Vec<u8>) {
    out.extend(KINDS.iter().position(|kind| *kind == movement.kind).map(|kind| kind as u8));
    for address in [movement.from, movement.to, movement.token] {
        match address {
            None => out.push(0),
            Some(address) if address == *account => out.push(1),
            Some(address) => out.extend([WRITTEN].into_iter().chain(address.into_array())),
        }
    }
    put_number(out, movement.value);
}

pub(super) fn read_movement(key: &[u8], value: &[u8]) -> Option<Movement> {
    let height = Height(height_of(key)?);
    let mut rest = Input(key.get(1..)?);
    let mut input = Input(value);
    let account = Address::from(rest.array()?);
    rest.take(6)?;
    let index = !u32::from_be_bytes(rest.array()?);
    if key[0] == NAMED {
        return Some(Movement::transaction(height, index));
    }
    let place = MovementPlace { height, index, part: !u32::from_be_bytes(rest.array()?) };
    let kind = *KINDS.get(usize::from(input.byte()?))?;
    let mut address = || match input.byte()? {
        0 => Some(None),
        1 => Some(Some(account)),
        WRITTEN_EARLIER if kind == MovementKind::Contract => input.take(20).map(|_| None),
        _ => Some(Some(input.array()?.into())),
    };
    let from = address()?;
    let to = address()?;
    let token = address()?;
    Some(Movement { place, kind, from, to, token, value: input.number()? })
}

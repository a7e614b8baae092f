//! For `synod bench growth`: writes a long chain into a node's folder, and measures the ledger on it.
//!
//! The blocks go through the real ledger and logs, without a network and without syncs. Transactions and old certificates
//! have blank signatures, which a node does not check again in its own files.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use synod_consensus_core::agreement::Record;
use synod_consensus_core::committee::{
    Attestation, Attested, Certificate, Committee, Limits, MemberIndex, Payload, Signatures, Signer,
};
use synod_consensus_core::pbft::messages::{Choice, Phase, Prepared, Vote};
use synod_consensus_core::{Frame, Journal, pbft};
use synod_ledger::disk::{Choices, Disk, DiskFile, RealDisk};
use synod_ledger::execution::Proposal;
use synod_ledger::log::blocks::OpenedBlocks;
use synod_ledger::state::{StateRead, leaves};
use synod_ledger::testing::{deploying, unsigned};
use synod_ledger::{Ledger, Options};
use synod_types::address::address_of;
use synod_types::amount::{GWEI, SYN};
use synod_types::genesis::{Member, Ordering};
use synod_types::hash::sha256;
use synod_types::transaction::SignedNative;
use synod_types::{
    Address, Gas, Genesis, Height, NativeTransaction, PublicKey, SecretKey, Signature, Slot, Transaction,
    U256, UnixMillis,
};

use crate::config::Config;
use crate::driver::committee::proofs::certificates::{Certificates, open_certificates};
use crate::driver::committee::proofs::epoch_ends::first_committee;
use crate::driver::committee::seat::OwnSeat;
use crate::driver::committee::seat::commands::begin_seat;
use crate::driver::committee::seat::keys::OwnKeys;
use crate::driver::error::NodeError;
use crate::driver::ordering::RecordJournal;
use crate::driver::storage::block_log::{BLOCKS, SharedBlocks, open_log};
use crate::driver::storage::disk::NodeDisk;
use crate::driver::storage::stores::{INDEX, open_ledger};
use crate::identity;

/// The transfers in a full block.
const FULL: usize = 2_000;
/// Lone payments go among so many accounts.
const REGULARS: u64 = 1_000;
/// So many certificates share a frame, as with 160 blocks a second.
const CERTIFICATES: usize = 16;
const LOAD_BLOCKS: usize = 40;
const READS: usize = 500;

/// The bytes on the disk for one transfer, with its old state.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Written {
    /// In a full block, to a new account; without the account itself.
    pub in_full_block: u64,
    /// Alone in its block, with the certificate.
    pub alone: u64,
}

/// The ledger under load. Signatures are not checked.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Loaded {
    /// The processor time of a transfer among a thousand accounts, in µs.
    pub warm_transfer_us: f64,
    /// The same between any two accounts.
    pub any_transfer_us: f64,
    /// The time of a block that spends all its gas on reading slots, in ms.
    pub reading_block_ms: f64,
    /// The median time for a balance at an old height, in µs.
    pub old_balance_us: f64,
    /// The same, after the index's files were dropped from the system's cache.
    pub old_balance_uncached_us: f64,
}

/// The network of the bench. Account 0 has all the money.
pub fn genesis() -> Genesis {
    let member = |number: u8| Member { name: format!("member{number}"), key: member_key(number).public() };
    let (members, alloc) = ((0..4).map(member).collect(), [(address(0), U256::from(SYN) << 64)].into());
    Genesis { ordering: Ordering::Pbft, members, alloc, ..synod_ledger::testing::genesis() }
}

fn member_key(number: u8) -> SecretKey {
    SecretKey::from_seed(&[number; 32])
}

fn public(account: u64) -> PublicKey {
    PublicKey(sha256(&[&account.to_be_bytes()]).0)
}

fn address(account: u64) -> Address {
    address_of(&public(account))
}

/// Makes so many accounts in full blocks, then adds blocks of one payment up to that height.
///
/// # Errors
/// The disk failed.
pub fn write(
    config: &Config,
    blocks: u64,
    accounts: u64,
    reached: &dyn Fn(&str, u64, u64),
) -> Result<Written, NodeError> {
    let mut chain = Growing::open(config, |options| Options { checkpoint_every: 8_192, ..options })?;
    // In the order of the state tree, each bucket is written once. Any other order gives the same state, only later.
    let mut order: Vec<u64> = (1..accounts).collect();
    order.sort_by_cached_key(|account| {
        u64::from_be_bytes(leaves::account_key(&address(*account))[..8].try_into().expect("eight"))
    });
    for (done, some) in order.chunks(FULL).enumerate() {
        chain.pay(some.iter().map(|account| (0, *account, 1_000 * SYN)))?;
        reached("making accounts", (done * FULL) as u64, accounts);
    }
    drop(order);
    let (full, height) = chain.settle(config)?;
    let mut chain = Growing::open(config, |options| Options { checkpoint_every: 8_192, ..options })?;
    for at in height..blocks {
        let [from, to] = [(); 2].map(|()| chain.choices.below(REGULARS.min(accounts)));
        chain.pay([(from, to, 1)].into_iter())?;
        reached("making blocks", at, blocks);
    }
    let (all, _) = chain.settle(config)?;
    Ok(Written {
        in_full_block: full / accounts,
        alone: all.saturating_sub(full).checked_div(blocks.saturating_sub(height)).unwrap_or(0),
    })
}

/// Measures the ledger, and leaves the folder as `kill -9` would: the process must end after this.
///
/// # Errors
/// The disk failed.
pub fn load(config: &Config, accounts: u64) -> Result<Loaded, NodeError> {
    let mut chain = Growing::open(config, |options| options)?;
    let old_balance_uncached_us = chain.old_balances(accounts, &|| drop_cached(&config.folder.join(INDEX)));
    chain.choices = Choices::new(1);
    chain.old_balances(accounts, &|| {});
    chain.choices = Choices::new(1);
    let old_balance_us = chain.old_balances(accounts, &|| {});
    let reading_block_ms = chain.reading_block()?.as_secs_f64() * 1e3;
    let [warm_transfer_us, any_transfer_us] =
        [chain.transfers(REGULARS.min(accounts))?, chain.transfers(accounts)?];
    chain.certify(true)?;
    chain.fill_votes(&config.folder)?;
    std::mem::forget(chain);
    Ok(Loaded {
        warm_transfer_us,
        any_transfer_us,
        reading_block_ms,
        old_balance_us,
        old_balance_uncached_us,
    })
}

struct Growing {
    ledger: Ledger<SharedBlocks<NodeDisk>>,
    blocks: SharedBlocks<NodeDisk>,
    certificates: Certificates<NodeDisk>,
    waiting: Vec<Certificate>,
    committee: Committee,
    choices: Choices,
}

impl Growing {
    fn open(config: &Config, adjust: impl FnOnce(Options) -> Options) -> Result<Self, NodeError> {
        let genesis = genesis();
        let OpenedBlocks::Whole(log, _) = open_log(config, &genesis, BLOCKS, &mut |_| {})? else {
            return Err(NodeError::Damaged("use an empty folder".to_owned()));
        };
        let (ledger, blocks) = open_ledger(config, &genesis, log, INDEX, adjust)?;
        let (certificates, _) = open_certificates(&config.folder, false)?;
        let committee = first_committee(&genesis)?.ok_or(NodeError::Ordering(genesis.ordering))?;
        Ok(Self { ledger, blocks, certificates, waiting: Vec::new(), committee, choices: Choices::new(0) })
    }

    /// Adds a block of payments: from whom, to whom, and how much.
    fn pay(&mut self, payments: impl Iterator<Item = (u64, u64, u128)>) -> Result<(), NodeError> {
        let (rules, view, mut nonces) = (self.ledger.rules(), self.ledger.view(), BTreeMap::new());
        let transactions = payments.map(|(from, to, value)| {
            let nonce = nonces
                .entry(from)
                .and_modify(|nonce| *nonce += 1)
                .or_insert_with(|| view.account(&address(from)).nonce);
            unsigned(rules, public(from), *nonce, address(to), value)
        });
        self.add(transactions.collect())
    }

    fn add(&mut self, transactions: Vec<NativeTransaction>) -> Result<(), NodeError> {
        let (rules, head) = (self.ledger.rules(), self.ledger.head());
        // At half of the target rate, the base fee stays low.
        let pause = 2_000 * head.commitment.gas_used.0 / rules.fees.target_gas_per_second + 100;
        let blank = |transaction| {
            let transaction = NativeTransaction { max_fee: 1_000 * GWEI, ..transaction };
            Transaction::Native(SignedNative { transaction, signature: Signature([0; 64]) })
                .accepted_before(rules.genesis)
        };
        let (time, proposer) =
            (UnixMillis(head.time().0 + pause), address_of(&self.committee.record().members[0].key));
        let transactions = transactions.into_iter().map(blank).collect();
        let extended =
            self.ledger.extend(Proposal { time, proposer, fee_recipient: proposer, transactions })?;
        assert!(
            extended.left_out.is_empty(),
            "the bench's transactions are valid: {:?}",
            extended.left_out[0].1
        );
        self.ledger.commit()?;
        self.certify(false)
    }

    /// Adds the head's certificate. Only the last one of a run is really signed.
    fn certify(&mut self, is_last: bool) -> Result<(), NodeError> {
        let head = self.ledger.head();
        let statement =
            Attested { position: head.commitment.position, height: head.height(), block_hash: head.hash };
        let sign = |member| {
            let signer = Signer::new(&self.committee, member_key(member)).expect("it is a member");
            Attestation::new(&self.committee, &signer, statement).signature
        };
        let signatures =
            (0..3).map(|member| if is_last { sign(member) } else { Signature([0; 64]) }).collect();
        self.waiting.retain(|earlier| earlier.statement != statement);
        let full =
            if self.waiting.len() == CERTIFICATES { std::mem::take(&mut self.waiting) } else { Vec::new() };
        self.waiting.push(Certificate { statement, signatures: Signatures::from_parts(0b111, signatures) });
        let last = if is_last { std::mem::take(&mut self.waiting) } else { Vec::new() };
        for group in [full, last].iter().filter(|group| !group.is_empty()) {
            self.certificates
                .secure_all(group)
                .and_then(|()| self.certificates.seal_next())
                .map_err(NodeError::Certificates)?;
            self.blocks.seal()?;
        }
        Ok(())
    }

    /// Makes the folder that of a member whose journal is about to be trimmed, with votes for lone payments.
    fn fill_votes(&self, folder: &Path) -> Result<(), NodeError> {
        identity::write_plain(&folder.join(identity::VALIDATOR_KEY_FILE), &[1; 32])?;
        begin_seat(folder, &member_key(1).public())?;
        let seat = OwnSeat::new(folder.to_owned(), false, OwnKeys::of(member_key(1)));
        let (mut journal, tip) = (seat.enter(&self.committee)?.journal, self.ledger.head().height().0);
        let blocks = Limits::JOURNAL_RECORDS as u64 / 3;
        for age in (0..blocks).rev() {
            // A short chain has fewer slots, so they repeat.
            let (slot, signature) = (Slot(tip - age % tip), Signature([0; 64]));
            let payload =
                Payload::new(age.to_be_bytes().repeat(32).into()).expect("its length is a payment's");
            let choice = Choice { view: pbft::View(0), slot, digest: Some(payload.digest()) };
            let pre_prepare = Vote { phase: Phase::PrePrepare, choice, member: MemberIndex(0), signature };
            let prepared =
                Prepared { pre_prepare, prepares: Signatures::from_parts(0b110, vec![signature; 2]) };
            let accepted = vec![pbft::Record::Body { slot, payload }, pbft::Record::Accepted(pre_prepare)];
            for records in [accepted, vec![pbft::Record::Prepared(prepared)]] {
                let records = records.into_iter().map(Record::Pbft).collect();
                let frame = Frame { number: journal.durable_through().next(), records, restates: false };
                journal.write(&frame).map_err(NodeError::Memory)?;
            }
        }
        Ok(())
    }

    /// Closes the ledger. Returns the bytes of its blocks, certificates and tables, and its height.
    fn settle(mut self, config: &Config) -> Result<(u64, u64), NodeError> {
        self.certify(true)?;
        let (reader, height) = (self.ledger.reader(), self.ledger.head().height());
        self.ledger.close();
        reader.compact().map_err(synod_ledger::OpenError::Index)?;
        Ok((
            [BLOCKS, "certificates", "index/past"]
                .iter()
                .map(|name| disk_bytes(&config.folder.join(name)))
                .sum(),
            height.0,
        ))
    }

    /// The processor time of a transfer between two of so many accounts, in µs.
    fn transfers(&mut self, accounts: u64) -> Result<f64, NodeError> {
        let now = || {
            let time = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
            time.tv_sec as f64 * 1e6 + time.tv_nsec as f64 / 1e3
        };
        let begun = now();
        for _ in 0..LOAD_BLOCKS {
            let payments: Vec<_> =
                (0..FULL).map(|_| (self.choices.below(accounts), self.choices.below(accounts), 1)).collect();
            self.pay(payments.into_iter())?;
        }
        Ok((now() - begun) / (LOAD_BLOCKS * FULL) as f64)
    }

    fn reading_block(&mut self) -> Result<Duration, NodeError> {
        // PUSH0, JUMPDEST, DUP1, SLOAD, POP, PUSH1 1, ADD, PUSH1 1, JUMP: reads one slot after another.
        const CODE: [u8; 11] = [0x5f, 0x5b, 0x80, 0x54, 0x50, 0x60, 1, 0x01, 0x60, 1, 0x56];
        let (rules, nonce) = (self.ledger.rules().clone(), self.ledger.view().account(&address(0)).nonce);
        let plain = |nonce| unsigned(&rules, public(0), nonce, Address::ZERO, 0);
        self.add(vec![NativeTransaction {
            to: None,
            data: deploying(&CODE),
            gas_limit: Gas(100_000),
            ..plain(nonce)
        }])?;
        let (to, begun) = (self.ledger.head().receipts[0].created, Instant::now());
        self.add(vec![NativeTransaction { to, gas_limit: rules.limits.block_gas, ..plain(nonce + 1) }])?;
        Ok(begun.elapsed())
    }

    /// The median time for any account's balance at any height, in µs.
    fn old_balances(&mut self, accounts: u64, before_each: &dyn Fn()) -> f64 {
        let reader = self.ledger.reader();
        let mut read = || {
            let (height, account) =
                (self.choices.below(reader.head().height().0 + 1), address(self.choices.below(accounts)));
            before_each();
            let begun = Instant::now();
            std::hint::black_box(
                reader.view_at(Height(height)).expect("all states are kept").account(&account),
            );
            begun.elapsed()
        };
        let mut times: Vec<_> = (0..READS).map(|_| read()).collect();
        times.sort();
        times[READS / 2].as_secs_f64() * 1e6
    }
}

/// The space that a folder's files take on the disk.
pub fn disk_bytes(folder: &Path) -> u64 {
    use std::os::unix::fs::MetadataExt;
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let size = |entry: std::fs::DirEntry| {
        let file = entry.metadata().ok()?;
        Some(if file.is_dir() { disk_bytes(&entry.path()) } else { file.blocks() * 512 })
    };
    entries.filter_map(size).sum()
}

fn drop_cached(index: &Path) {
    for disk in ["accounts", "past"].iter().filter_map(|name| RealDisk::open_to_read(&index.join(name)).ok())
    {
        for file in disk.list().unwrap_or_default().iter().filter_map(|name| disk.open(name).ok()) {
            // Only clean pages are dropped.
            let _unsynced = file.sync_data();
            file.release_memory();
        }
    }
}

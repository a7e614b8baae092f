//! Builds the chain for the growth benchmark. Its blocks go through the real ledger and logs, without
//! networking or syncs. Unless signing is enabled, transactions and old certificates have blank signatures,
//! which works because a node does not re-verify its own files.

use std::collections::BTreeMap;
use std::path::Path;

use synod_consensus_core::agreement::Record;
use synod_consensus_core::committee::{
    Attestation, Attested, Certificate, Committee, Limits, MemberIndex, Payload, Signatures, Signer,
};
use synod_consensus_core::pbft::messages::{Choice, Phase, Prepared, Vote};
use synod_consensus_core::{Frame, Journal, pbft};
use synod_ledger::execution::Proposal;
use synod_ledger::state::StateRead;
use synod_ledger::testing::{deploying, key, unsigned};
use synod_ledger::{Ledger, OpenError, Options};
use synod_log::blocks::OpenedBlocks;
use synod_log::disk::Choices;
use synod_types::address::address_of;
use synod_types::amount::{GWEI, SYN};
use synod_types::genesis::{Member, Ordering};
use synod_types::hash::sha256;
use synod_types::transaction::SignedNative;
use synod_types::{
    Address, Genesis, Height, NativeTransaction, PublicKey, SecretKey, Signature, Slot, Transaction, U256,
    UnixMillis, VerifiedTransaction,
};

use crate::config::Config;
use crate::driver::committee::proofs::certificates::{CertificateStore, open_certificates};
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

/// The number of finality certificates that the benchmark writes in one log record. A real node forms groups
/// of this size when it produces 160 blocks per second.
const CERTIFICATES: usize = 16;

/// Returns the genesis of the benchmark's network, in which account 0 holds all funds.
pub fn genesis() -> Genesis {
    let member = |number: u8| Member { name: format!("member{number}"), key: member_key(number).public() };
    let members = (0..4).map(member).collect();
    let alloc = [(address(0), U256::from(SYN) << 64)].into();
    Genesis { ordering: Ordering::Pbft, members, alloc, ..synod_ledger::testing::genesis() }
}

fn member_key(number: u8) -> SecretKey {
    SecretKey::from_seed(&[number; 32])
}

fn public_key(account: u64) -> PublicKey {
    PublicKey(sha256(&[&account.to_be_bytes()]).0)
}

pub(super) fn address(account: u64) -> Address {
    address_of(&public_key(account))
}

pub(super) struct GrowingChain {
    pub(super) ledger: Ledger<SharedBlocks<NodeDisk>>,
    blocks: SharedBlocks<NodeDisk>,
    certificates: CertificateStore<NodeDisk>,
    waiting: Vec<Certificate>,
    committee: Committee,
    pub(super) choices: Choices,
    /// The accounts' keys, if the chain is signed.
    keys: BTreeMap<PublicKey, SecretKey>,
}

impl GrowingChain {
    pub(super) fn open(
        config: &Config,
        genesis: &Genesis,
        adjust: impl FnOnce(Options) -> Options,
    ) -> Result<Self, NodeError> {
        let OpenedBlocks::Whole(log, _) = open_log(config, genesis, BLOCKS, &mut |_| {})? else {
            return Err(NodeError::Damaged("use an empty directory".to_owned()));
        };
        let (ledger, blocks) = open_ledger(config, genesis, log, INDEX, adjust)?;
        let (certificates, _) = open_certificates(&config.folder, false)?;
        let committee = first_committee(genesis)?.ok_or(NodeError::Ordering(genesis.ordering))?;
        Ok(Self {
            ledger,
            blocks,
            certificates,
            waiting: Vec::new(),
            committee,
            choices: Choices::new(0),
            keys: BTreeMap::new(),
        })
    }

    /// Enables real signatures from now on, using the first `accounts` test keys from [`key`].
    pub(super) fn enable_signing(&mut self, accounts: u64) {
        self.keys = (0..accounts).map(key).map(|key| (key.public(), key)).collect();
    }

    /// Appends a block of payments, each given as (sender, recipient, amount).
    pub(super) fn append_payments(
        &mut self,
        payments: impl Iterator<Item = (u64, u64, u128)>,
    ) -> Result<(), NodeError> {
        self.append_block(self.transfers(payments, &mut BTreeMap::new()))
    }

    /// Returns `count` payments between random accounts among the first `accounts`.
    pub(super) fn random_payments(&mut self, accounts: u64, count: usize) -> Vec<(u64, u64, u128)> {
        let mut any = || self.choices.below(accounts);
        (0..count).map(|_| (any(), any(), 1)).collect()
    }

    /// Turns payments into transactions. `nonces` holds the last nonce that each sender has used. Other senders
    /// are read from the state, as the mempool does when it admits a transaction.
    pub(super) fn transfers(
        &self,
        payments: impl Iterator<Item = (u64, u64, u128)>,
        nonces: &mut BTreeMap<u64, u64>,
    ) -> Vec<NativeTransaction> {
        let rules = self.ledger.rules();
        let view = self.ledger.view();
        let signers: Vec<PublicKey> = self.keys.keys().copied().collect();
        let public =
            |account: u64| signers.get(account as usize).copied().unwrap_or_else(|| public_key(account));
        let address = |account: u64| address_of(&public(account));
        let transactions = payments.map(|(from, to, value)| {
            let nonce = nonces
                .entry(from)
                .and_modify(|nonce| *nonce += 1)
                .or_insert_with(|| view.account(&address(from)).nonce);
            unsigned(rules, public(from), *nonce, address(to), value)
        });
        transactions.collect()
    }

    /// Returns a contract call from account 0 whose gas limit is the block gas limit.
    pub(super) fn call_transaction(&self, contract: Address) -> NativeTransaction {
        let rules = self.ledger.rules();
        let nonce = self.ledger.view().account(&address(0)).nonce;
        NativeTransaction {
            gas_limit: rules.limits.block_gas,
            ..unsigned(rules, public_key(0), nonce, contract, 0)
        }
    }

    pub(super) fn deploy(&mut self, code: &[u8]) -> Result<(), NodeError> {
        self.append_block(vec![NativeTransaction {
            to: None,
            data: deploying(code),
            ..self.call_transaction(Address::ZERO)
        }])
    }

    pub(super) fn signed(&self, transactions: Vec<NativeTransaction>) -> Vec<VerifiedTransaction> {
        let rules = self.ledger.rules();
        let sign = |transaction| {
            let transaction = NativeTransaction { max_fee: 1_000 * GWEI, ..transaction };
            let signed = match self.keys.get(&transaction.sender) {
                Some(key) => transaction.sign(rules.genesis, key),
                None => SignedNative { transaction, signature: Signature([0; 64]) },
            };
            Transaction::Native(signed).accepted_before(rules.genesis)
        };
        transactions.into_iter().map(sign).collect()
    }

    pub(super) fn proposal(&self, transactions: Vec<VerifiedTransaction>) -> Proposal {
        let rules = self.ledger.rules();
        let head = self.ledger.head();
        // Space the blocks so that gas is used at half the target rate, which keeps the base fee low.
        let pause = 2_000 * head.commitment.gas_used.0 / rules.fees.target_gas_per_second + 100;
        let time = UnixMillis(head.time().0 + pause);
        let proposer = address_of(&self.committee.record().members[0].key);
        Proposal { time, proposer, fee_recipient: proposer, transactions }
    }

    pub(super) fn append_block(&mut self, transactions: Vec<NativeTransaction>) -> Result<(), NodeError> {
        self.execute(self.proposal(self.signed(transactions)))?;
        self.certify(false)
    }

    /// Executes and commits a block, as a node's `execution` thread does.
    pub(super) fn execute(&mut self, proposal: Proposal) -> Result<(), NodeError> {
        let extended = self.ledger.extend(proposal)?;
        assert!(
            extended.left_out.is_empty(),
            "the bench's transactions are valid: {:?}",
            extended.left_out[0].1
        );
        let receipts = &extended.executed.receipts;
        assert!(
            receipts.iter().all(|receipt| receipt.succeeded),
            "a failed call would cost less than a real one"
        );
        self.ledger.commit()?;
        // The benchmark waits for checkpoints, and none follows a failure, such as a full disk.
        match self.ledger.index_failure() {
            Some(failure) => Err(OpenError::Index(failure.clone()).into()),
            None => Ok(()),
        }
    }

    /// Adds a finality certificate for the head block. Its signatures are blank unless signing is enabled or
    /// `is_last` marks it as the chain's last certificate.
    pub(super) fn certify(&mut self, is_last: bool) -> Result<(), NodeError> {
        let head = self.ledger.head();
        let statement =
            Attested { position: head.commitment.position, height: head.height(), block_hash: head.hash };
        let sign = |member| {
            let signer = Signer::new(&self.committee, member_key(member)).expect("it is a member");
            Attestation::new(&self.committee, &signer, statement).signature
        };
        let is_signed = is_last || !self.keys.is_empty();
        let signatures =
            (0..3).map(|member| if is_signed { sign(member) } else { Signature([0; 64]) }).collect();
        self.waiting.retain(|earlier| earlier.statement != statement);
        let full =
            if self.waiting.len() == CERTIFICATES { std::mem::take(&mut self.waiting) } else { Vec::new() };
        self.waiting.push(Certificate { statement, signatures: Signatures::from_parts(0b111, signatures) });
        let last = if is_last { std::mem::take(&mut self.waiting) } else { Vec::new() };
        for group in [full, last].iter().filter(|group| !group.is_empty()) {
            self.certificates
                .store_all_durably(group)
                .and_then(|()| self.certificates.seal_next())
                .map_err(NodeError::Certificates)?;
            self.blocks.seal()?;
        }
        Ok(())
    }

    /// Gives the data directory `folder` a validator key and a vote journal of the largest size that a
    /// journal reaches before it is trimmed. The journal holds PBFT votes for blocks with one payment each.
    pub(super) fn create_full_vote_journal(&self, folder: &Path) -> Result<(), NodeError> {
        identity::write_plain(&folder.join(identity::VALIDATOR_KEY_FILE), &[1; 32])?;
        begin_seat(folder, &member_key(1).public())?;
        let seat = OwnSeat::new(folder.to_owned(), false, OwnKeys::of(member_key(1)));
        let mut journal = seat.enter_epoch(&self.committee, Height(0))?.journal;
        let tip = self.ledger.head().height().0;
        let blocks = Limits::JOURNAL_RECORDS as u64 / 3;
        for age in (0..blocks).rev() {
            // A short chain has fewer slots, so they repeat.
            let slot = Slot(tip - age % tip);
            let signature = Signature([0; 64]);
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
                journal.write(&frame).map_err(|error| NodeError::Memory(error.to_string()))?;
            }
        }
        Ok(())
    }
}

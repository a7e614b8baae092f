//! Mines the friends' blocks, and keeps every block of the run.
//!
//! No block is executed, because the protocol sees only headers and sizes.

use alloy_primitives::{B256, Bytes, U256};
use synod_consensus_core::pow::{Body, Target, chain_position};
use synod_consensus_core::random::Random;
use synod_types::block::{FORMAT_VERSION, HEADER_VERSION, transactions_root};
use synod_types::transaction::NativeTransaction;
use synod_types::{Block, BlockHash, Commitment, Gas, Header, Height, SecretKey, Transaction, UnixMillis};

use crate::pow::mined_blocks::Facts;
use crate::pow::recipient;

/// A large block has this many transactions of [`TRANSACTION_BYTES`] each, which nearly fills its 4 MiB.
const TRANSACTIONS: usize = 33;
const TRANSACTION_BYTES: usize = 120 * 1024;

pub(super) struct Template {
    pub(super) parent: BlockHash,
    pub(super) height: Height,
    pub(super) bits: u32,
    pub(super) time: UnixMillis,
    pub(super) miner: usize,
}

pub(super) struct Blocks {
    pub(super) facts: Facts,
    /// The number of large blocks that are still to be mined in this meeting.
    pub(super) large_blocks_left: u32,
    empty: Content,
    large: Content,
}

struct Content {
    transactions: Vec<Transaction>,
    root: B256,
}

impl Blocks {
    pub(super) fn new(genesis: Header) -> Self {
        Self {
            facts: Facts::new(genesis),
            large_blocks_left: 0,
            empty: Content::new(Vec::new()),
            large: Content::new(vec![long_transaction(); TRANSACTIONS]),
        }
    }

    /// Tries up to `tries` nonces. Returns the solved block, and the number of nonces that failed before.
    pub(super) fn search(&self, template: &Template, tries: u64, random: &mut Random) -> Option<(Body, u64)> {
        if tries == 0 {
            return None;
        }
        let content = if self.large_blocks_left > 0 { &self.large } else { &self.empty };
        let commitment = Commitment {
            format: FORMAT_VERSION,
            position: chain_position(template.height.0),
            height: template.height,
            transactions_root: content.root,
            fee_recipient: recipient(template.miner),
            extra_nonce: random.next_u64(),
            ..Commitment::default()
        };
        let mut header = Header {
            version: HEADER_VERSION,
            parent: template.parent,
            commitment: commitment.digest(),
            time: template.time.seconds() as u32,
            bits: template.bits,
            nonce: 0,
        };
        let target = Target::from_compact(template.bits).expect("the protocol computes valid targets");
        header.nonce =
            (0..tries as u32).find(|nonce| target.is_met_by(Header { nonce: *nonce, ..header }.hash()))?;
        let block = Block { header, commitment, transactions: content.transactions.clone() };
        Some((Body::from_block(&block), header.nonce.into()))
    }

    pub(super) fn add(&mut self, body: &Body) {
        if body.bytes().len() > TRANSACTION_BYTES {
            self.large_blocks_left = self.large_blocks_left.saturating_sub(1);
        }
        self.facts.add(body, true);
    }

    pub(super) fn header(&self, hash: BlockHash) -> Header {
        self.facts.get(hash).expect("only mined blocks are executed").header
    }

    pub(super) fn bytes(&self, hash: BlockHash) -> Option<Bytes> {
        Some(self.facts.get(hash)?.body.as_ref()?.bytes().clone())
    }
}

impl Content {
    fn new(transactions: Vec<Transaction>) -> Self {
        Self { root: transactions_root(&transactions), transactions }
    }
}

fn long_transaction() -> Transaction {
    let key = SecretKey::from_seed(&[1; 32]);
    let transaction = NativeTransaction {
        chain_id: 1,
        sender: key.public(),
        nonce: 0,
        max_fee: 0,
        max_tip: 0,
        gas_limit: Gas(0),
        to: None,
        value: U256::ZERO,
        data: vec![0; TRANSACTION_BYTES].into(),
        access_list: Vec::new(),
        valid_until: None,
    };
    Transaction::Native(transaction.sign(B256::ZERO, &key))
}

//! Builds the networks, transactions, blocks and certificates from which the seeds are made.

use std::collections::BTreeMap;

use synod_consensus_core::committee::{Attestation, Attested, Certificate, Committee, Signatures, Signer};
use synod_consensus_core::pow::Target;
use synod_ledger::execution::{Rules, genesis_block};
use synod_ledger::testing;
use synod_types::block::transactions_root;
use synod_types::committee::{COMMITTEE_ADDRESS, CommitteeChange, EpochRecord, SignedChange};
use synod_types::ethereum::{Authorization, EthereumKey, EthereumKind, EthereumRequest, EthereumTransaction};
use synod_types::genesis::{Member, Ordering};
use synod_types::transaction::{AccessListItem, Chain};
use synod_types::{
    Address, B256, Block, Bytes, Epoch, Gas, Genesis, Height, NativeTransaction, SecretKey, Slot,
    Transaction, U256,
};

/// The number of nonces that are tried for a block. Every second hash meets the seeds' target.
const MINING_ATTEMPTS: u32 = 32;

/// The quorum of the seeds' committee. Mutations rarely remove exactly one signature, so the seeds include
/// every smaller number of signatures.
pub(crate) const QUORUM: usize = 3;

/// A network with four committee members, whose keys are known.
#[derive(Clone)]
pub(crate) struct Consortium {
    pub(crate) genesis: Genesis,
    pub(crate) committee: Committee,
    pub(crate) signers: Vec<Signer>,
}

impl Consortium {
    pub(crate) fn new(ordering: Ordering) -> Self {
        let member = |index| Member { name: format!("node{index}"), key: member_key(index).public() };
        let genesis = Genesis { ordering, members: (0..4).map(member).collect(), ..testing::genesis() };
        let record = EpochRecord::first(&genesis).expect("the ordering has a committee");
        let committee = Committee::new(genesis.hash(), record).expect("every ordering allows four members");
        let signer = |index| Signer::new(&committee, member_key(index)).expect("the key is a member's");
        let signers = (0..4).map(signer).collect();
        Self { genesis, committee, signers }
    }

    /// Returns a certificate for `block` that three members have signed.
    pub(crate) fn certify(&self, block: &Block) -> Certificate {
        self.certify_with_signers(block, QUORUM)
    }

    /// Returns a certificate for `block` with `signer_count` genuine signatures, which may be too few.
    pub(crate) fn certify_with_signers(&self, block: &Block, signer_count: usize) -> Certificate {
        let statement = Attested {
            position: block.commitment.position,
            height: block.height(),
            block_hash: block.hash(),
        };
        let mut signatures = BTreeMap::new();
        for signer in &self.signers[..signer_count] {
            signatures.insert(signer.index(), Attestation::new(&self.committee, signer, statement).signature);
        }
        Certificate { statement, signatures: Signatures::new(&signatures) }
    }

    /// Returns an approved change that keeps the members, and amends two chain rules.
    pub(crate) fn signed_change(&self) -> SignedChange {
        let record = self.committee.record();
        let ordering = format!("{}; block_gas=60000000; code_bytes=49152", record.ordering);
        let mut change =
            SignedChange::new(CommitteeChange { epoch: Epoch(0), ordering, members: record.members.clone() });
        for index in 0..3 {
            change.approve(record, self.committee.genesis(), &member_key(index));
        }
        change
    }

    /// Returns two linked blocks. The second block ends the epoch with [`Self::signed_change`].
    pub(crate) fn epoch_blocks(&self) -> Vec<Block> {
        let mut blocks = blocks(&self.genesis);
        let rules = Rules::from(&self.genesis);
        let key = testing::key(0);
        let call = testing::running(
            &rules,
            key.public(),
            1,
            Some(COMMITTEE_ADDRESS),
            self.signed_change().to_bytes(),
        );
        blocks[1].transactions = vec![Transaction::Native(call.sign(rules.genesis, &key))];
        link(&self.genesis, &mut blocks);
        blocks
    }
}

pub(crate) fn member_key(index: u64) -> SecretKey {
    testing::key(100 + index)
}

/// Returns the signature rules of `genesis`, with every kind of transaction allowed.
pub(crate) fn signature_rules(genesis: &Genesis) -> Chain {
    Chain {
        takes_ethereum: true,
        takes_unprotected: true,
        takes_authorizations: true,
        ..Chain::from(genesis)
    }
}

/// Returns a native transfer, a native creation with every optional field, and an Ethereum transaction.
pub(crate) fn transactions(genesis: &Genesis) -> Vec<Transaction> {
    let rules = Rules::from(genesis);
    let key = testing::key(0);
    let transfer = testing::unsigned(&rules, key.public(), 0, testing::account(1), 5);
    let creation = NativeTransaction {
        access_list: access_list(),
        valid_until: Some(Height(99)),
        ..testing::running(&rules, key.public(), 1, None, testing::deploying(&[0]))
    };
    let sign = |unsigned: NativeTransaction| Transaction::Native(unsigned.sign(rules.genesis, &key));
    let ethereum = ethereum_transactions(genesis.chain_id).pop().expect("the list is not empty");
    vec![sign(transfer), sign(creation), Transaction::Ethereum(ethereum)]
}

/// Returns an Ethereum transaction of each type, and one without a chain ID.
pub(crate) fn ethereum_transactions(chain_id: u64) -> Vec<EthereumTransaction> {
    let key = ethereum_key();
    let legacy = EthereumRequest {
        kind: EthereumKind::Legacy,
        chain_id: Some(chain_id),
        nonce: 3,
        max_tip: 10,
        max_fee: 10,
        gas_limit: Gas(100_000),
        to: Some(Address::repeat_byte(2)),
        value: U256::from(5),
        data: Bytes::from_static(b"call data"),
        access_list: Vec::new(),
        authorizations: Vec::new(),
    };
    let unprotected = EthereumRequest { chain_id: None, ..legacy.clone() };
    let listed =
        EthereumRequest { kind: EthereumKind::AccessList, access_list: access_list(), ..legacy.clone() };
    let dynamic = EthereumRequest { kind: EthereumKind::DynamicFee, to: None, ..listed.clone() };
    let authorizations = vec![Authorization::signed(chain_id, Address::repeat_byte(4), 1, &key)];
    let delegating = EthereumRequest { kind: EthereumKind::SetCode, authorizations, ..legacy.clone() };
    [legacy, unprotected, listed, dynamic, delegating].map(|request| request.sign(&key)).into()
}

pub(crate) fn ethereum_key() -> EthereumKey {
    EthereumKey::from_bytes(&[5; 32]).expect("the key is valid")
}

/// Returns the first two blocks of a chain. The first has [`transactions`], and the second is empty. They are
/// not executed, so their state roots are wrong.
pub(crate) fn blocks(genesis: &Genesis) -> Vec<Block> {
    let mut blocks = vec![genesis_block(genesis); 2];
    blocks[0].transactions = transactions(genesis);
    for (height, block) in (1_u32..).zip(&mut blocks) {
        block.header.time += height * 10;
        block.commitment.height = Height(height.into());
        block.commitment.position.slot = Slot(height.into());
    }
    link(genesis, &mut blocks);
    blocks
}

/// Recomputes the hashes that tie `blocks` to their content, to each other and to `genesis`. Under proof of
/// work, also mines the blocks if their targets are easy.
pub(crate) fn link(genesis: &Genesis, blocks: &mut [Block]) {
    let mut parent = genesis_block(genesis).hash();
    for block in blocks {
        if let Some(record) = next_committee(block) {
            block.commitment.next_committee = record.hash();
        }
        block.commitment.transactions_root = transactions_root(&block.transactions);
        block.header.commitment = block.commitment.digest();
        block.header.parent = parent;
        if !genesis.ordering.has_committee() {
            mine(block);
        }
        parent = block.hash();
    }
}

/// Returns the committee that a change in `block` appoints.
pub(crate) fn next_committee(block: &Block) -> Option<EpochRecord> {
    let call =
        block.transactions.iter().map(Transaction::body).find(|body| body.to == Some(COMMITTEE_ADDRESS))?;
    SignedChange::from_bytes(call.data).ok()?.change.record(block.height()).ok()
}

fn mine(block: &mut Block) {
    let Ok(target) = Target::from_compact(block.header.bits) else { return };
    for nonce in 0..MINING_ATTEMPTS {
        block.header.nonce = nonce;
        if target.is_met_by(block.hash()) {
            return;
        }
    }
}

fn access_list() -> Vec<AccessListItem> {
    vec![AccessListItem { address: Address::repeat_byte(3), slots: vec![B256::repeat_byte(4); 2] }]
}

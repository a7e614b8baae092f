//! Provides a committee of four members for tests.

use std::collections::BTreeMap;

use synod_consensus_core::committee::{
    Attestation, Attested, Certificate, Committee, EpochRecord, FaultModel, Member, Signatures, Signer,
};
use synod_types::{B256, Block, BlockHash, Epoch, Genesis, Height, Position, SecretKey, Slot, UnixMillis};

pub(crate) struct Four {
    pub(crate) committee: Committee,
    pub(in crate::driver) signers: Vec<Signer>,
}

impl Four {
    pub(crate) fn new(network: u8) -> Self {
        let keys: Vec<SecretKey> = (1..=4).map(|seed| SecretKey::from_seed(&[seed; 32])).collect();
        let record = EpochRecord {
            epoch: Epoch(0),
            ordering: "pbft".to_owned(),
            model: FaultModel::Byzantine,
            base: Height(0),
            members: keys
                .iter()
                .zip(0..)
                .map(|(key, index): (_, u8)| Member::new(index.to_string(), key.public()))
                .collect(),
        };
        let committee = Committee::new(B256::repeat_byte(network), record).expect("four members");
        let signer = |key| Signer::new(&committee, key).expect("a member's key");
        let signers = keys.into_iter().map(signer).collect();
        Self { committee, signers }
    }

    /// Returns a certificate for block `hash` at `height`, signed by three members.
    pub(crate) fn certificate(&self, height: u64, hash: BlockHash) -> Certificate {
        let position = Position { epoch: Epoch(0), slot: Slot(height) };
        let statement = Attested { position, height: Height(height), block_hash: hash };
        let attest = |signer: &Signer| {
            (signer.index(), Attestation::new(&self.committee, signer, statement).signature)
        };
        let signed: BTreeMap<_, _> = self.signers[..3].iter().map(attest).collect();
        Certificate { statement, signatures: Signatures::new(&signed) }
    }
}

/// Returns a test genesis with default values.
pub(crate) fn genesis() -> Genesis {
    Genesis {
        chain_id: 1,
        salt: B256::ZERO,
        time: UnixMillis(0),
        ordering: synod_types::genesis::Ordering::Pbft,
        ..Genesis::for_tests()
    }
}

/// Returns a chain of empty blocks that are linked only through their headers.
pub(super) fn chain(length: usize) -> Vec<Block> {
    let mut block = synod_ledger::execution::genesis_block(&genesis());
    let mut blocks = Vec::new();
    for height in 1..=length as u64 {
        block.header.parent = block.hash();
        block.commitment.height = Height(height);
        block.header.commitment = block.commitment.digest();
        blocks.push(block.clone());
    }
    blocks
}

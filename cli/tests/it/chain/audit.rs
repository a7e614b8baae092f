//! Tests `synod chain audit` on prepared data directories of a committee whose chain has forked. No node
//! runs.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::{Value, json};
use synod_consensus_core::agreement::proves;
use synod_consensus_core::committee::{
    Attestation, Attested, Certificate, Committee, EpochRecord, Evidence, Signatures, Signer,
};
use synod_log::blocks::{BlockLog, Tip};
use synod_log::disk::RealDisk;
use synod_log::{FrameLog, LogOptions, Salt, create};
use synod_types::committee::{COMMITTEE_ADDRESS, CommitteeChange, SignedChange};
use synod_types::genesis::{Member, Ordering};
use synod_types::{
    B256, Block, BlockHash, Bytes, Commitment, Epoch, Gas, Genesis, Header, Height, NativeTransaction,
    Position, SecretKey, Slot, Transaction, U256, codec,
};

use crate::support;
use crate::support::{Home, Ran};

/// The last block of epoch 0. PBFT orders the blocks up to it, and BPCon those above.
const END: u64 = 3;

/// Four members, and their two committees.
struct Network {
    genesis: Genesis,
    keys: Vec<SecretKey>,
    committees: [Committee; 2],
    end: Block,
}

/// The logs of a folder. As long as they are open, the folder is locked like that of a running node.
type Running = (BlockLog<RealDisk>, FrameLog<RealDisk>);

impl Network {
    fn new() -> Self {
        let keys: Vec<_> = (1..=4).map(|seed| SecretKey::from_seed(&[seed; 32])).collect();
        let members = keys
            .iter()
            .zip(0..)
            .map(|(key, at): (_, u8)| Member { name: format!("org{at}"), key: key.public() });
        let genesis = Genesis {
            ordering: Ordering::Pbft,
            members: members.collect(),
            ..support::node::genesis(true, 1)
        };
        let first = EpochRecord::first(&genesis).unwrap();
        let change =
            CommitteeChange { epoch: Epoch(0), ordering: "bpcon".to_owned(), members: first.members.clone() };
        let second = change.record(Height(END)).unwrap();
        let end = last_block(&genesis, &keys[0], change, second.hash());
        let committees = [first, second].map(|record| Committee::new(genesis.hash(), record).unwrap());
        Self { genesis, keys, committees, end }
    }

    /// The block at a height of a branch.
    fn block_hash(&self, height: u64, branch: u8) -> BlockHash {
        if height == END {
            self.end.header.hash()
        } else {
            BlockHash(B256::repeat_byte(height as u8 * 16 + branch))
        }
    }

    /// The certificate of a block. `sign` tells whose key makes the signature of each of these members.
    fn certificate(
        &self,
        height: u64,
        branch: u8,
        members: [usize; 3],
        sign: fn(usize) -> usize,
    ) -> Certificate {
        let epoch = u64::from(height > END);
        let committee = &self.committees[epoch as usize];
        let position = Position { epoch: Epoch(epoch), slot: Slot(height - epoch * END) };
        let statement =
            Attested { position, height: Height(height), block_hash: self.block_hash(height, branch) };
        let signer = |member: usize| Signer::new(committee, self.keys[member].clone()).unwrap();
        let signed = members.map(|member| {
            (signer(member).index(), Attestation::new(committee, &signer(sign(member)), statement).signature)
        });
        Certificate { statement, signatures: Signatures::new(&BTreeMap::from(signed)) }
    }

    /// Writes a node's folder with these certificates, whose blocks are its chain.
    fn write_data_directory(&self, folder: &Path, certificates: &[Certificate]) -> Running {
        std::fs::create_dir(folder).unwrap();
        std::fs::write(folder.join("genesis.json"), self.genesis.to_json()).unwrap();
        let small =
            |options: LogOptions| LogOptions { segment_bytes: 64 << 10, step_bytes: 64 << 10, ..options };
        let disk = |name: &str| RealDisk::open(&folder.join(name)).unwrap();
        let mut blocks = BlockLog::create(disk("blocks"), small(LogOptions::blocks(Salt([1; 16])))).unwrap();
        let mut parent = BlockHash::default();
        for Certificate { statement, .. } in certificates {
            let height = statement.height;
            let hash = statement.block_hash;
            let bytes = if height == Height(END) { self.end.to_bytes() } else { b"any block".to_vec() };
            blocks.append(Tip { height, hash }, parent, &bytes).unwrap();
            blocks.commit().unwrap();
            parent = hash;
        }
        let mut log = create(disk("certificates"), small(LogOptions::votes(Salt([2; 16]))), 0).unwrap();
        for group in certificates.chunks(2) {
            log.append(&codec::encode(group)).unwrap();
            log.commit().unwrap();
        }
        (blocks, log)
    }
}

fn last_block(genesis: &Genesis, key: &SecretKey, change: CommitteeChange, next_committee: B256) -> Block {
    let transaction = NativeTransaction {
        chain_id: genesis.chain_id,
        sender: key.public(),
        nonce: 0,
        max_fee: 1,
        max_tip: 0,
        gas_limit: Gas(100_000),
        to: Some(COMMITTEE_ADDRESS),
        value: U256::ZERO,
        data: SignedChange::new(change).to_bytes().into(),
        access_list: Vec::new(),
        valid_until: None,
    };
    let commitment = Commitment {
        format: 1,
        position: Position { epoch: Epoch(0), slot: Slot(END) },
        height: Height(END),
        next_committee,
        ..Commitment::default()
    };
    let header = Header {
        version: 1,
        parent: BlockHash::default(),
        commitment: commitment.digest(),
        time: 0,
        bits: 0,
        nonce: 0,
    };
    Block {
        header,
        commitment,
        transactions: vec![Transaction::Native(transaction.sign(genesis.hash(), key))],
    }
}

fn damage_block(directory: &Path, hash: BlockHash) {
    let segment = directory.join("blocks/0000000000.seg");
    let mut bytes = std::fs::read(&segment).unwrap();
    let at = bytes.windows(hash.0.len()).position(|window| window == hash.0.as_slice()).unwrap();
    bytes[at] ^= 1;
    std::fs::write(&segment, bytes).unwrap();
}

fn run_audit(home: &Home, folders: &[&str]) -> (Ran, Value) {
    let ran = home.run(&[&["chain", "audit", "--json"], folders].concat());
    let found = serde_json::from_str(&ran.stdout).unwrap_or_else(|error| panic!("{error}: {ran:?}"));
    (ran, found)
}

#[test]
fn the_audit_names_only_the_members_that_signed_two_blocks_at_one_height() {
    let home = Home::new();
    let network = Network::new();
    let genuine = |height, branch, members| network.certificate(height, branch, members, |member| member);
    let common: Vec<_> = (1..=5).map(|height| genuine(height, 0, [0, 1, 2])).collect();
    let write = |name: &str, above: &[Certificate]| {
        network.write_data_directory(&home.folder().join(name), &[&common[..], above].concat())
    };
    let _paris = write("paris", &[genuine(6, 0, [0, 1, 2]), genuine(7, 0, [0, 1, 3])]);
    let _oslo = write("oslo", &[]);
    let (ran, found) = run_audit(&home, &["paris", "oslo"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_eq!(
        (&found["agreed"]["height"], &found["fork"], &found["liars"]),
        (&json!(5), &json!([]), &json!([]))
    );

    // Members 1 and 2 also signed another block 6.
    let _rome = write("rome", &[genuine(6, 1, [1, 2, 3])]);
    let (ran, found) = run_audit(&home, &["oslo", "paris", "rome"]);
    assert_eq!(
        (ran.code, &found["agreed"]["height"], &found["parted"]),
        (6, &json!(5), &json!(6)),
        "{ran:?}"
    );
    let blocks = found["fork"].as_array().unwrap();
    assert_eq!(blocks.len(), 2, "{found}");
    assert_eq!(blocks[0]["position"], json!({"epoch": 1, "slot": 3}), "{found}");
    let liars = found["liars"].as_array().unwrap();
    let names: Vec<_> = liars.iter().map(|liar| liar["name"].as_str().unwrap()).collect();
    assert_eq!(names, ["org1", "org2"]);
    for liar in liars {
        let evidence: Bytes = liar["evidence"].as_str().unwrap().parse().unwrap();
        let evidence: Evidence = codec::decode::<_, { 1 << 20 }>(&evidence).unwrap();
        assert_eq!(proves(&evidence, &network.committees[1]).unwrap(), "attested two blocks at one place");
    }
    let output = home.run(&["chain", "audit", "paris", "rome"]);
    assert!(output.stdout.contains("✗ member 1 (org1) of epoch 1 signed two blocks"), "{output:?}");
    assert!(
        output.stderr.contains("two blocks are certified at height 6: org1, org2 signed both"),
        "{output:?}"
    );

    // Member 3 forged the other signatures.
    let forged = network.certificate(6, 2, [1, 2, 3], |_| 3);
    let _bonn = write("bonn", &[forged]);
    let (ran, found) = run_audit(&home, &["paris", "bonn"]);
    assert_eq!((ran.code, &found["fork"], &found["liars"]), (1, &json!([]), &json!([])), "{ran:?}");
    // With its own signature there, it also signed two blocks.
    let (ran, found) = run_audit(&home, &["rome", "bonn"]);
    assert_eq!(
        (ran.code, &found["fork"], &found["liars"][0]["name"]),
        (6, &json!([]), &json!("org3")),
        "{ran:?}"
    );
    assert_eq!(found["liars"].as_array().unwrap().len(), 1, "{found}");
}

/// A damaged folder is compared as far as it can be read.
#[test]
fn the_audit_skips_and_counts_damaged_records() {
    let home = Home::new();
    let network = Network::new();
    let certificates: Vec<_> =
        (1..=6).map(|height| network.certificate(height, 0, [0, 1, 2], |member| member)).collect();
    let _logs =
        ["paris", "oslo"].map(|name| network.write_data_directory(&home.folder().join(name), &certificates));
    // A bad frame counts as damaged if good ones follow it.
    let segment = home.folder().join("oslo/certificates/0000000000.seg");
    let mut bytes = std::fs::read(&segment).unwrap();
    let second = codec::encode(&certificates[2..4]);
    let at = bytes.windows(second.len()).position(|window| window == second).unwrap();
    bytes[at + 20] ^= 1;
    std::fs::write(&segment, bytes).unwrap();
    let (ran, found) = run_audit(&home, &["paris", "oslo"]);
    assert_eq!((ran.code, &found["agreed"]["height"]), (0, &json!(6)), "{ran:?}");
    assert_eq!((&found["nodes"][0]["damaged"], &found["nodes"][1]["damaged"]), (&json!(0), &json!(1)));
    let output = home.run(&["chain", "audit", "paris", "oslo"]);
    assert!(output.stdout.contains("certified up to 6; 1 damaged record skipped"), "{output:?}");
}

#[test]
fn a_damaged_block_in_one_directory_does_not_hide_a_fork_between_two_others() {
    let network = Network::new();
    let chain: Vec<_> =
        (1..=8).map(|height| network.certificate(height, 0, [0, 1, 2], |member| member)).collect();
    // The signatures are forged, so only the comparison of the blocks can reveal this branch.
    let branch = [&chain[..5], &[network.certificate(6, 2, [1, 2, 3], |_| 3)]].concat();
    let directories = [("bonn", &branch[..]), ("oslo", &chain[..7]), ("paris", &chain[..])];
    for damaged in [1, 2] {
        let home = Home::new();
        let _logs = directories.map(|(name, certificates)| {
            network.write_data_directory(&home.folder().join(name), certificates)
        });
        damage_block(&home.folder().join(directories[damaged].0), network.block_hash(6, 0));

        let (ran, found) = run_audit(&home, &["bonn", "oslo", "paris"]);
        assert_eq!(found["nodes"][damaged]["damaged"], 1, "{found}");
        assert_eq!(
            (ran.code, &found["agreed"]["height"], &found["parted"]),
            (1, &json!(5), &json!(6)),
            "{ran:?}"
        );
    }
}

#[test]
fn a_tip_that_the_longer_chain_has_lost_does_not_pass_the_audit() {
    let network = Network::new();
    let chain: Vec<_> =
        (1..=8).map(|height| network.certificate(height, 0, [0, 1, 2], |member| member)).collect();
    let branch = [&chain[..5], &[network.certificate(6, 2, [1, 2, 3], |_| 3)]].concat();
    let home = Home::new();
    let _bonn = network.write_data_directory(&home.folder().join("bonn"), &branch);
    let _paris = network.write_data_directory(&home.folder().join("paris"), &chain);
    damage_block(&home.folder().join("paris"), network.block_hash(6, 0));

    let (ran, found) = run_audit(&home, &["bonn", "paris"]);
    assert_eq!((ran.code, &found["agreed"]["height"]), (1, &json!(5)), "{ran:?}");
    assert_eq!(found["not_compared"], json!([found["nodes"][0]["node"]]), "{found}");
}

#[test]
fn the_audit_of_a_single_directory_shows_its_highest_certified_block_and_claims_no_agreement() {
    let home = Home::new();
    let network = Network::new();
    let certificates: Vec<_> =
        (1..=6).map(|height| network.certificate(height, 0, [0, 1, 2], |member| member)).collect();
    let _paris = network.write_data_directory(&home.folder().join("paris"), &certificates);

    let (ran, found) = run_audit(&home, &["paris"]);
    assert_eq!((ran.code, &found["nodes"][0]["certified"]), (0, &json!(6)), "{ran:?}");
    let output = home.run(&["chain", "audit", "paris", "paris"]);
    assert!(output.stdout.contains("no chains were compared"), "{output:?}");
    assert!(output.stdout.contains("certified up to 6"), "{output:?}");
    assert!(!output.stdout.contains("agree"), "{output:?}");
}

#[test]
fn the_audit_rejects_no_source_another_network_and_unreadable_directories() {
    let home = Home::new();
    let network = Network::new();
    let certificate = network.certificate(1, 0, [0, 1, 2], |member| member);
    let _paris =
        network.write_data_directory(&home.folder().join("paris"), std::slice::from_ref(&certificate));
    let other = Network { genesis: Genesis { chain_id: 8, ..network.genesis.clone() }, ..Network::new() };
    let _other = other.write_data_directory(&home.folder().join("other"), &[certificate]);
    let refused =
        |line: &[&str], exit| home.run(&[&["chain", "audit", "--json"], line].concat()).error_code(exit);
    assert_eq!(refused(&[], 2), "usage");
    assert_eq!(refused(&["paris", "other"], 6), "wrong_network");
    assert_eq!(refused(&["paris", "nowhere"], 2), "no_such_node");
    std::fs::remove_dir_all(home.folder().join("paris/certificates")).unwrap();
    assert_eq!(refused(&["paris", "other"], 1), "unreadable_folder");
}

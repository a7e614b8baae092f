//! Tests that `synod chain verify` checks proofs without a node. A valid proof is accepted, and any change to
//! it gives exit code 6.

use serde_json::Value;
use synod_api::types::ProofView;
use synod_consensus_core::pow::Target;
use synod_ledger::state::{Account, leaves};
use synod_ledger::trie::{Leaf, Trie};
use synod_types::amount::SYN;
use synod_types::block::{FORMAT_VERSION, HEADER_VERSION, transactions_root};
use synod_types::{Address, B256, BlockHash, Commitment, Gas, Header, Height, U256, UnixMillis, codec};

use crate::support;
use crate::support::contracts::ONE_NODE;
use crate::support::net::Net;
use crate::support::{Home, token};

const BITS: u32 = 0x207f_ffff;

fn account(byte: u8) -> (Address, Account) {
    (Address::repeat_byte(byte), Account::funded(U256::from(u128::from(byte) * SYN)))
}

fn proof_of(address: Address) -> ProofView {
    let leaf = |(address, account): (Address, Account)| Leaf {
        key: leaves::account_key(&address),
        value: leaves::account_value(&account).unwrap(),
    };
    let trie = Trie::from_leaves((1..=50).map(account).map(leaf).collect());
    let commitment = commitment(trie.root());
    let mut header = Header {
        version: HEADER_VERSION,
        parent: BlockHash(B256::repeat_byte(9)),
        commitment: commitment.digest(),
        time: 1_700_000_000,
        bits: BITS,
        nonce: 0,
    };
    while !Target::from_compact(BITS).unwrap().is_met_by(header.hash()) {
        header.nonce += 1;
    }
    let held = (1..=50).map(account).find(|(held, _)| *held == address).map(|(_, account)| account);
    ProofView {
        address,
        account: held.map(|account| codec::encode(&account).into()),
        proof: trie.prove(&leaves::account_key(&address)).to_bytes().into(),
        state_root: trie.root(),
        block_hash: header.hash(),
        height: commitment.height,
        header: header.to_bytes().to_vec().into(),
        commitment: codec::encode(&commitment).into(),
        certificate: None,
        epochs: Vec::new(),
    }
}

fn commitment(state_root: B256) -> Commitment {
    Commitment {
        format: FORMAT_VERSION,
        height: Height(5),
        transactions_root: transactions_root(&[]),
        state_root,
        gas_limit: Gas(100),
        base_fee: 1,
        ..Commitment::default()
    }
}

fn verify(home: &Home, proof: &Value, more: &[&str]) -> support::Ran {
    std::fs::write(home.folder().join("proof.json"), proof.to_string()).unwrap();
    home.run(&[&["chain", "verify", "--json", "proof.json"][..], more].concat())
}

#[test]
fn proofs_of_an_existing_and_a_missing_account_verify_offline() {
    let home = Home::new();
    let proof = serde_json::to_value(proof_of(Address::repeat_byte(7))).unwrap();
    let verified = verify(&home, &proof, &[]).json();
    assert_eq!((&verified["balance"], &verified["exists"]), (&"7000000000000000000".into(), &true.into()));
    assert_eq!(
        (&verified["height"], &verified["trusted"], &verified["work"]),
        (&5.into(), &false.into(), &"2".into())
    );
    let hash = proof["block_hash"].as_str().unwrap().to_owned();
    assert_eq!(verify(&home, &proof, &["--block", &hash]).json()["trusted"], true);
    let other = hash.replace("0x", "0x1").chars().take(66).collect::<String>();
    assert_eq!(verify(&home, &proof, &["--block", &other]).error_code(6), "proof_refuted");

    let absent = serde_json::to_value(proof_of(Address::repeat_byte(77))).unwrap();
    let verified = verify(&home, &absent, &[]).json();
    assert_eq!((&verified["balance"], &verified["exists"]), (&"0".into(), &false.into()));
}

#[test]
fn a_balance_does_not_pass_for_a_payment() {
    let home = Home::new();
    for (byte, code_with_account) in [(7, 0), (77, 6)] {
        let address = Address::repeat_byte(byte);
        let proof = serde_json::to_value(proof_of(address)).unwrap();
        let shop = address.to_string();
        assert_eq!(verify(&home, &proof, &["--account", &shop]).code, code_with_account);
        for flag in [["--token", "SYN"], ["--amount", "7"]] {
            let flags = ["--account", &shop, flag[0], flag[1]];
            assert_eq!(verify(&home, &proof, &flags).error_code(6), "proof_refuted");
        }
        assert!(home.run(&["chain", "verify", "proof.json"]).stdout.contains("no proof of a payment"));
    }
}

#[test]
fn a_genesis_does_not_vouch_for_a_mined_balance() {
    let home = Home::new();
    std::fs::write(home.folder().join("genesis.json"), support::node::genesis(false, 1).to_json()).unwrap();
    let proof = serde_json::to_value(proof_of(Address::repeat_byte(7))).unwrap();
    let error = verify(&home, &proof, &["--genesis", "genesis.json"]).error(6);
    assert!(error["message"].as_str().unwrap().contains("--block"), "{error}");
    verify(&home, &proof, &["--genesis", "genesis.json", "--block", proof["block_hash"].as_str().unwrap()])
        .json();
}

#[test]
fn an_account_must_have_received_syn_from_another_account_unless_a_token_is_named() {
    let (net, _) = Net::up(&ONE_NODE);
    let gold = token::deploy(&net, "gold", token::KEEPS_A_FEE);
    let folder = net.0.path().display();
    let verify =
        format!("chain verify {folder}/proof.json --genesis {folder}/testnet/genesis.json --account dev2");
    let pay_and_prove = |payment: &str| {
        let paid = net.run(&format!("wallet send --to dev2 {payment} --json")).json();
        let id = paid["id"].as_str().unwrap();
        net.run(&format!("chain proof --payment {id} --out {folder}/proof.json --json")).json()
    };
    for payment in ["0 --from dev1", "1 --from dev2", "10 --from dev5 --token gold --force"] {
        pay_and_prove(payment);
        assert_eq!(net.run(&format!("{verify} --json")).error_code(6), "proof_refuted", "{payment}");
    }
    net.run(&format!("{verify} --token {gold} --json")).json();

    let height = pay_and_prove("1wei --from dev1")["height"].to_string();
    let time = net.run(&format!("{verify} --json")).json()["time"].as_u64().unwrap();
    assert_eq!(net.json(&["chain", "block", &height])["time"], time);
    let date = synod_wallet::text::date::format_to_minute(UnixMillis(time));
    assert!(net.run(&verify).stdout.contains(&date));
}

#[test]
fn a_proof_with_any_tampered_field_is_rejected() {
    let home = Home::new();
    let good = proof_of(Address::repeat_byte(7));
    let richer = Account::funded(U256::from(8 * SYN));
    type Change<'a> = Box<dyn Fn(&mut ProofView) + 'a>;
    let flip = |bytes: &synod_types::Bytes, at: usize| {
        let mut bytes = bytes.to_vec();
        bytes[at] ^= 1;
        synod_types::Bytes::from(bytes)
    };
    let changes: Vec<Change<'_>> = vec![
        Box::new(|proof| proof.account = Some(codec::encode(&richer).into())),
        Box::new(|proof| proof.account = None),
        Box::new(|proof| proof.address = Address::repeat_byte(8)),
        Box::new(|proof| proof.state_root = B256::ZERO),
        Box::new(|proof| proof.height = Height(6)),
        Box::new(|proof| proof.block_hash = BlockHash(B256::ZERO)),
        Box::new(move |proof| proof.proof = flip(&proof.proof, 20)),
        Box::new(move |proof| proof.commitment = flip(&proof.commitment, 30)),
        Box::new(move |proof| proof.header = flip(&proof.header, 40)),
        Box::new(|proof| proof.header = proof.header.slice(..79)),
    ];
    for (index, change) in changes.iter().enumerate() {
        let mut proof = good.clone();
        change(&mut proof);
        let ran = verify(&home, &serde_json::to_value(&proof).unwrap(), &[]);
        assert_eq!(ran.error_code(6), "proof_refuted", "change {index}");
    }
}

#[test]
fn a_header_with_insufficient_proof_of_work_is_rejected() {
    let home = Home::new();
    let mut proof = proof_of(Address::repeat_byte(7));
    let bytes: [u8; 80] = proof.header.as_ref().try_into().unwrap();
    let mut header = Header::from_bytes(&bytes);
    // Harder than one hash can meet by accident.
    header.bits = 0x0300_ffff;
    proof.header = header.to_bytes().to_vec().into();
    proof.block_hash = header.hash();
    assert_eq!(verify(&home, &serde_json::to_value(&proof).unwrap(), &[]).error_code(6), "proof_refuted");
}

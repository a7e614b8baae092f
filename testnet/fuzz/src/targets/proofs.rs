//! Fuzzes the proofs that light clients and new nodes verify. Each decoder also checks soundness: a proof that
//! verifies against the seed's block or committee must state what the seed states.

use synod_api::types::{InclusionView, ProofView};
use synod_client::check::proofs;
use synod_consensus_core::committee::{Certificate, Succession};
use synod_hostile::Decoder;
use synod_ledger::trie::{Change, Trie};
use synod_ledger::{execution, testing};
use synod_node::driver::fuzzing::finality_proof;
use synod_types::genesis::Ordering;
use synod_types::hash::encoded_root;
use synod_types::proof::account::{Account, AccountProof, account_key, account_value};
use synod_types::proof::list;
use synod_types::{Address, B256, Bytes, Gas, Header, Log, Receipt, U256, codec};

use crate::chain::{self, Consortium, QUORUM};
use crate::oracles::{decode, encode_each, parser, text_parser, to_json};

/// The number of accounts in the seeds' state.
const ACCOUNTS: u8 = 12;

/// Builds the target.
pub fn decoders() -> Vec<Decoder> {
    let network = Consortium::new(Ordering::Pbft);
    vec![
        account_proof(),
        account_view(),
        list_proof(),
        inclusion_view(),
        certificate(network.clone()),
        succession(network.clone()),
        snapshot_finality(network),
    ]
}

fn account_proof() -> Decoder {
    let mut samples = account_proofs(account_at).to_vec();
    let genuine = samples[0].clone();
    // These proofs are consistent with another state, which the genuine header does not commit to.
    let richer = |address| Account { balance: U256::MAX, ..account_at(address) };
    samples.extend(account_proofs(richer).map(|proof| AccountProof { header: genuine.header, ..proof }));
    Decoder::bytes("account proof", encode_each(&samples), move |bytes| {
        let proof = decode::<AccountProof>(bytes)?;
        if proof.verify().is_ok() {
            check_account(&proof, &genuine);
        }
        Some(codec::encode(&proof))
    })
}

/// An account proof as the RPC returns it.
fn account_view() -> Decoder {
    let view = |proof: &AccountProof| ProofView {
        address: proof.address,
        account: (!proof.account.is_empty()).then(|| codec::encode(&proof.account).into()),
        proof: proof.proof.to_bytes().into(),
        state_root: proof.commitment.state_root,
        block_hash: proof.header.hash(),
        height: proof.commitment.height,
        header: proof.header.to_bytes().into(),
        commitment: codec::encode(&proof.commitment).into(),
        certificate: None,
        epochs: Vec::new(),
    };
    let samples = account_proofs(account_at);
    let genuine = samples[0].clone();
    text_parser("account proof in JSON", &samples.map(|proof| to_json(&view(&proof))), move |json| {
        let Ok(view) = serde_json::from_str::<ProofView>(json) else { return false };
        proofs::account(&view).inspect(|proof| check_account(proof, &genuine)).is_ok()
    })
}

/// A client trusts only the header, so a proof may name a foreign state only under that state's own header.
fn check_account(verified: &AccountProof, genuine: &AccountProof) {
    assert_eq!(verified.commitment.digest(), verified.header.commitment, "a foreign state is proven");
    if verified.commitment.state_root == genuine.commitment.state_root {
        assert_eq!(verified.account, account_at(verified.address), "a false account is proven");
    }
}

/// Returns an account of the seeds' state, in which every second account is a contract.
fn account_at(address: Address) -> Account {
    let number = address[19];
    if address != Address::with_last_byte(number) || number >= ACCOUNTS {
        return Account::default();
    }
    let code_hash = (number % 2 == 1).then(|| Box::new(B256::repeat_byte(number)));
    Account { nonce: 1, balance: U256::from(number), code_hash }
}

/// Returns the proofs of a plain account, a contract and an absent account.
fn account_proofs(account_at: fn(Address) -> Account) -> [AccountProof; 3] {
    let change = |address| Change { key: account_key(&address), value: account_value(&account_at(address)) };
    let mut changes: Vec<_> = (0..ACCOUNTS).map(Address::with_last_byte).map(change).collect();
    changes.sort_by_key(|change| change.key);
    let mut trie = Trie::default();
    trie.apply(&changes);
    let mut block = execution::genesis_block(&testing::genesis());
    block.commitment.state_root = trie.root();
    block.header.commitment = block.commitment.digest();
    [2, 3, ACCOUNTS].map(Address::with_last_byte).map(|address| AccountProof {
        header: block.header,
        commitment: block.commitment.clone(),
        address,
        account: account_at(address),
        proof: trie.prove(&account_key(&address)),
    })
}

/// The input is a list's length, some indexes, the items at those indexes, and their multiproof.
fn list_proof() -> Decoder {
    type Claim = (u32, Vec<u32>, Vec<Bytes>, Vec<[u8; 32]>);
    let values: Vec<u8> = (0..11).collect();
    let genuine_root = encoded_root(&values);
    let claim = |indexes: &[u32]| -> Claim {
        let items = indexes.iter().map(|index| codec::encode(&values[*index as usize]).into()).collect();
        let proof = list::prove(&values, indexes).iter().map(|hash| hash.0).collect();
        (values.len() as u32, indexes.to_vec(), items, proof)
    };
    let samples = encode_each(&[claim(&[0]), claim(&[2, 3, 10])]);
    parser("list proof", samples, move |bytes| {
        let Some((length, indexes, items, proof)) = decode::<Claim>(bytes) else { return false };
        let proof: Vec<_> = proof.into_iter().map(B256::new).collect();
        if list::root(length, &indexes, &items, &proof) != Some(genuine_root) {
            return false;
        }
        assert_eq!(length as usize, values.len(), "a false length is proven");
        for (index, item) in indexes.iter().zip(items) {
            assert_eq!(item, codec::encode(&values[*index as usize]), "a false item is proven");
        }
        true
    })
}

/// A proof of transactions and their receipts, as the RPC returns it.
fn inclusion_view() -> Decoder {
    let genesis = testing::genesis();
    let mut block = chain::blocks(&genesis).remove(0);
    let log =
        Log { address: Address::repeat_byte(6), topics: vec![B256::repeat_byte(7)], data: vec![8].into() };
    let receipt = |transaction| Receipt {
        transaction,
        succeeded: true,
        gas_used: Gas(30_000),
        effective_fee: 12,
        created: None,
        output: Bytes::new(),
        logs: vec![log.clone()],
    };
    let receipts: Vec<_> =
        block.transactions.iter().map(|transaction| receipt(transaction.id(genesis.hash()))).collect();
    block.commitment.receipts_root = encoded_root(&receipts);
    block.header.commitment = block.commitment.digest();
    let samples =
        [vec![0], vec![0, 2]].map(|indexes| to_json(&InclusionView::new(&block, &receipts, indexes, None)));
    text_parser("inclusion proof in JSON", &samples, move |json| {
        let Ok(view) = serde_json::from_str::<InclusionView>(json) else { return false };
        let Ok(excerpt) = proofs::inclusion(&view) else { return false };
        if excerpt.header.commitment == block.header.commitment {
            for entry in excerpt.entries {
                assert_eq!(block.transactions.get(entry.index as usize), Some(&entry.transaction));
                assert_eq!(receipts.get(entry.index as usize), Some(&entry.receipt));
            }
        }
        true
    })
}

fn certificate(network: Consortium) -> Decoder {
    let block = network.epoch_blocks().remove(0);
    let genuine = network.certify(&block);
    let samples = (0..=QUORUM).map(|count| network.certify_with_signers(&block, count).to_bytes()).collect();
    Decoder::bytes("certificate", samples, move |bytes| {
        let certificate = Certificate::from_bytes(bytes).ok()?;
        if certificate.verify(&network.committee).is_ok() {
            assert_eq!(certificate, genuine, "a forged certificate verifies");
        }
        Some(certificate.to_bytes())
    })
}

fn succession(network: Consortium) -> Decoder {
    let genuine = end_of_epoch(&network, QUORUM);
    let samples = (0..=QUORUM).map(|count| end_of_epoch(&network, count).to_bytes()).collect();
    Decoder::bytes("proof of a committee change", samples, move |bytes| {
        let succession = Succession::from_bytes(bytes).ok()?;
        if let Ok(next) = succession.follow(&network.committee) {
            assert_eq!(next.record(), &genuine.next, "a false committee is proven");
            assert_eq!(succession.certificate, genuine.certificate, "a forged certificate ends the epoch");
        }
        Some(succession.to_bytes())
    })
}

/// The seeds prove the first block through the second block's certificate.
fn snapshot_finality(network: Consortium) -> Decoder {
    let blocks = network.epoch_blocks();
    let proof = |ends: Vec<Succession>, signer_count| {
        codec::encode(&(ends, network.certify_with_signers(&blocks[1], signer_count), vec![blocks[1].header]))
    };
    let valid = proof(Vec::new(), QUORUM);
    let mut samples: Vec<_> = (0..=QUORUM).map(|count| proof(Vec::new(), count)).collect();
    // After the change, the first committee's certificate no longer counts.
    samples.push(proof(vec![end_of_epoch(&network, QUORUM)], QUORUM));
    let snapshot_header: Header = blocks[0].header;
    let height = blocks[0].height();
    Decoder::bytes("finality proof of a snapshot", samples, move |bytes| {
        let (encoded, is_proven) = finality_proof(bytes, &network.genesis, height, snapshot_header.hash())?;
        assert_eq!(is_proven, bytes == valid, "only the genuine proof shows that the block is final");
        Some(encoded)
    })
}

fn end_of_epoch(network: &Consortium, signer_count: usize) -> Succession {
    let block = network.epoch_blocks().remove(1);
    Succession {
        certificate: network.certify_with_signers(&block, signer_count),
        next: chain::next_committee(&block).expect("the block ends the epoch"),
        header: block.header,
        commitment: block.commitment,
    }
}

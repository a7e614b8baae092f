//! Fuzzes transactions, payloads, blocks and committee changes.

use std::hint::black_box;

use synod_consensus_core::committee::Payload as Proposed;
use synod_hostile::Decoder;
use synod_ledger::execution::intrinsic_gas;
use synod_node::driver::{check_payload, footprint_of};
use synod_types::committee::{CommitteeChange, SignedChange};
use synod_types::ethereum::EthereumTransaction;
use synod_types::genesis::Ordering;
use synod_types::rules::Terms;
use synod_types::transaction::Chain;
use synod_types::{Address, Block, Genesis, Height, Payload, Transaction, codec};

use crate::chain::{self, Consortium, QUORUM};
use crate::oracles::{decode, encode_each, parser};

/// Builds the target.
pub fn decoders() -> Vec<Decoder> {
    let network = Consortium::new(Ordering::Pbft);
    vec![
        transaction(&network.genesis),
        ethereum_transaction(&network.genesis),
        payload(&network.genesis),
        block(&network.genesis),
        committee_change(network.clone()),
        approved_change(network),
        amendments(),
    ]
}

/// No mutation can sign, so a native transaction from the seeds' account verifies only if it is a seed.
fn transaction(genesis: &Genesis) -> Decoder {
    let rules = chain::signature_rules(genesis);
    let genuine = chain::transactions(genesis);
    Decoder::bytes("transaction", encode_each(&genuine), move |bytes| {
        let transaction = Transaction::from_bytes(bytes).ok()?;
        assert_eq!(transaction.encoded_length(), bytes.len());
        black_box(intrinsic_gas(&transaction.body()));
        if transaction.clone().verify(&rules).is_ok() && matches!(transaction, Transaction::Native(_)) {
            let is_signed_by_seed = |seed: &Transaction| seed.sender() == transaction.sender();
            // ZIP-215 accepts keys of small order, for which anyone can sign.
            assert!(
                genuine.contains(&transaction) || !genuine.iter().any(is_signed_by_seed),
                "a forgery verifies"
            );
        }
        Some(transaction.to_bytes())
    })
}

/// A decoded transaction keeps its input, so the round trip encodes its content and signature again.
fn ethereum_transaction(genesis: &Genesis) -> Decoder {
    let samples = chain::ethereum_transactions(genesis.chain_id)
        .iter()
        .map(|transaction| transaction.raw().to_vec())
        .collect();
    Decoder::bytes("Ethereum transaction", samples, move |bytes| {
        let transaction = EthereumTransaction::from_raw(bytes.to_vec().into()).ok()?;
        black_box(transaction.recover());
        let request = transaction.request();
        for authorization in &request.authorizations {
            black_box(authorization.authority());
        }
        Some(request.encode_signed(transaction.signature()))
    })
}

fn payload(genesis: &Genesis) -> Decoder {
    let sample = Payload {
        time: genesis.time,
        proposer: Address::repeat_byte(1),
        fee_recipient: Address::repeat_byte(2),
        transactions: chain::transactions(genesis),
    };
    let genesis = genesis.clone();
    let rules: Chain = chain::signature_rules(&genesis);
    Decoder::bytes("payload", vec![codec::encode(&sample)], move |bytes| {
        let proposed = Proposed::new(bytes.to_vec().into()).ok()?;
        black_box(footprint_of(&proposed));
        let verify =
            |all: Vec<Transaction>| all.into_iter().map(|transaction| transaction.verify(&rules)).collect();
        let _ = check_payload(&proposed, &genesis.limits, verify);
        Payload::from_bytes(bytes).ok().map(|payload| codec::encode(&payload))
    })
}

fn block(genesis: &Genesis) -> Decoder {
    Decoder::bytes("block", encode_each(&chain::blocks(genesis)), |bytes| {
        let block = Block::from_bytes(bytes).ok()?;
        black_box((block.check_body().is_ok(), block.hash(), block.time()));
        Some(block.to_bytes())
    })
}

fn committee_change(network: Consortium) -> Decoder {
    let genuine = network.signed_change();
    let approved_by =
        |count| SignedChange { approvals: genuine.approvals[..count].to_vec(), ..genuine.clone() };
    let samples = (0..=QUORUM).map(|count| approved_by(count).to_bytes()).collect();
    Decoder::bytes("committee change", samples, move |bytes| {
        let signed = SignedChange::from_bytes(bytes).ok()?;
        let committee = &network.committee;
        if signed.apply(committee.record(), committee.genesis(), Height(2)).is_ok() {
            assert_eq!(signed, genuine, "a change applies that no quorum has approved");
        }
        Some(signed.to_bytes())
    })
}

/// The members approve whatever change the fuzzer proposes.
fn approved_change(network: Consortium) -> Decoder {
    parser("approved committee change", vec![codec::encode(&network.signed_change().change)], move |bytes| {
        let Some(change) = decode::<CommitteeChange>(bytes) else { return false };
        let committee = &network.committee;
        let mut signed = SignedChange::new(change);
        for index in 0..3 {
            signed.approve(committee.record(), committee.genesis(), &chain::member_key(index));
        }
        let Ok(next) = signed.apply(committee.record(), committee.genesis(), Height(2)) else { return false };
        assert!(next.check().is_ok(), "the change appoints an invalid committee");
        true
    })
}

/// Members sign this text, so it has only one spelling.
fn amendments() -> Decoder {
    let account = Address::repeat_byte(1);
    let samples = [
        "pbft; transaction_gas=none; free=true; fork=osaka; fee_period_ms=500".to_owned(),
        format!("zab; deny_node=paris; allow_account={account}; mint={account}:5"),
    ];
    Decoder::bytes("amendments", samples.map(String::into_bytes).into(), |bytes| {
        Terms::parse(str::from_utf8(bytes).ok()?).map(|terms| terms.to_string().into_bytes())
    })
}

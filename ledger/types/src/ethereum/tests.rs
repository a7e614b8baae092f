//! Tests that Ethereum transactions are decoded strictly, and cannot be attributed to anyone but their
//! signer.

use std::assert_matches;

use super::*;
use crate::codec;
use crate::number::Gas;
use crate::transaction::{AccessListItem, Chain, Transaction, TransactionError};
use crate::{Height, TransactionId, U256};

const CHAIN: Chain = Chain {
    takes_ethereum: true,
    takes_authorizations: true,
    ..Chain::native(31_337, B256::repeat_byte(0xaa))
};

/// The first of the accounts that Hardhat and anvil fund.
fn key() -> EthereumKey {
    let bytes = alloy_primitives::hex!("ac0974bec39a17e36ba4a6b4d238ff944bacb478cbed5efcae784d7bf4f2ff80");
    EthereumKey::from_bytes(&bytes).expect("a key")
}

fn request(kind: EthereumKind) -> EthereumRequest {
    let item =
        AccessListItem { address: Address::repeat_byte(5), slots: vec![B256::ZERO, B256::repeat_byte(6)] };
    let authorization = Authorization::signed(CHAIN.id, Address::repeat_byte(7), 4, &key());
    EthereumRequest {
        kind,
        chain_id: Some(CHAIN.id),
        nonce: 3,
        max_tip: if kind.has_tip() { 1_000_000_000 } else { 2_000_000_000 },
        max_fee: 2_000_000_000,
        gas_limit: Gas(60_000),
        to: Some(Address::repeat_byte(0x22)),
        value: U256::from(12_500),
        data: Bytes::from(vec![0, 1, 0x80]),
        access_list: if kind == EthereumKind::Legacy { Vec::new() } else { vec![item] },
        authorizations: if kind == EthereumKind::SetCode { vec![authorization] } else { Vec::new() },
    }
}

fn all() -> impl Iterator<Item = EthereumTransaction> {
    let kinds = [EthereumKind::Legacy, EthereumKind::AccessList, EthereumKind::DynamicFee];
    let calls = kinds.map(|kind| request(kind).sign(&key()));
    let creations = kinds.map(|kind| EthereumRequest { to: None, nonce: 0, ..request(kind) }.sign(&key()));
    calls.into_iter().chain(creations).chain([request(EthereumKind::SetCode).sign(&key())])
}

#[test]
fn a_signed_transaction_round_trips_through_its_encoding() {
    assert_eq!(key().address().to_string(), "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266");
    for signed in all() {
        assert_eq!(EthereumTransaction::from_raw(signed.raw().clone()).as_ref(), Ok(&signed));
        let transaction = Transaction::Ethereum(signed.clone());
        let bytes = transaction.to_bytes();
        assert_eq!(transaction.encoded_length(), bytes.len());
        assert_eq!(Transaction::from_bytes(&bytes).as_ref(), Ok(&transaction));
        let verified = transaction.verify(&CHAIN).expect("valid");
        assert_eq!(
            (verified.id(), verified.sender()),
            (TransactionId(keccak256(signed.raw())), key().address())
        );
        assert_eq!(verified.body().valid_until, None::<Height>);
    }
}

/// The bytes that ethers 6 makes of the same requests with the same key.
#[test]
fn golden_bytes_of_each_kind() {
    let golden = [
        (
            EthereumKind::Legacy,
            "0xf86a03847735940082ea609422222222222222222222222222222222222222228230d48300018082f4f5a0d31676872fa81f8a07a8\
             31e283cf57aaa2bc982e2992d568b346c2ff0a9cec1da05e65ddc8d27e9caa5c40e4189be06f9514780c9155675c5d68273d4c8f371104",
        ),
        (
            EthereumKind::AccessList,
            "0x01f8c8827a6903847735940082ea609422222222222222222222222222222222222222228230d483000180f85bf8599405050505050\
             50505050505050505050505050505f842a0000000000000000000000000000000000000000000000000000000000000000\
             0a0060606060606060606060606060606060606060606060606060606060606060680a0eca1e31705a9cc3df5abdafc24688b0c831e1\
             6bf7b3415e5171ff26f2d2e9081a034d1df8b0094cfc1d58f95df763a2efffb6a0c69a6ce65cfdd2df31ade3c486e",
        ),
        (
            EthereumKind::DynamicFee,
            "0x02f8cd827a6903843b9aca00847735940082ea609422222222222222222222222222222222222222228230d483000180f85bf8599405\
             05050505050505050505050505050505050505f842a0000000000000000000000000000000000000000000000000000000\
             0000000000a0060606060606060606060606060606060606060606060606060606060606060680a0a0536ff23f9e7817c1ea49858d1b4\
             89a5c8ab8bffc2dd309507cb0beab699c81a076b5f82aa07081e788b9e7b0b41cd00fe50254a5b8c89c979c1346747420d511",
        ),
    ];
    for (kind, expected) in golden {
        assert_eq!(request(kind).sign(&key()).raw().to_string(), expected);
    }
    let hash = request(EthereumKind::SetCode).sign(&key()).hash();
    assert_eq!(hash.to_string(), "0xe3d9aba4542c8dc085e11514e877f3c2c328e7c7731d8631038fb9ddac9e4111");
}

#[test]
fn cry_4_every_changed_byte_is_refused() {
    for signed in all() {
        let bytes = Transaction::Ethereum(signed).to_bytes();
        for index in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[index] ^= 1;
            let verdict = Transaction::from_bytes(&changed).and_then(|decoded| decoded.verify(&CHAIN));
            assert!(verdict.is_err(), "byte {index}");
        }
    }
}

#[test]
fn cry_4_a_changed_envelope_is_malformed_or_of_another_sender() {
    for signed in all() {
        for index in 0..signed.raw().len() {
            let mut changed = signed.raw().to_vec();
            changed[index] ^= 1;
            let read = EthereumTransaction::from_raw(changed.into());
            assert!(
                read.is_err() || read.is_ok_and(|decoded| decoded.sender() != signed.sender()),
                "byte {index}"
            );
        }
        let longer = [signed.raw(), &[0][..]].concat();
        assert_matches!(EthereumTransaction::from_raw(longer.into()), Err(EthereumError::Malformed { .. }));
    }
}

#[test]
fn a_transaction_is_accepted_only_with_this_chain_id_and_if_the_genesis_allows_it() {
    for signed in all().map(Transaction::Ethereum) {
        let elsewhere = Chain { id: 1, ..CHAIN };
        let refused = signed.clone().verify(&elsewhere);
        assert_eq!(refused, Err(TransactionError::WrongChain { theirs: CHAIN.id, ours: 1 }));
        let refused = signed.verify(&Chain { takes_ethereum: false, ..CHAIN });
        assert_eq!(refused, Err(TransactionError::NativeOnly));
    }
    let unprotected = EthereumRequest { chain_id: None, ..request(EthereumKind::Legacy) }.sign(&key());
    assert_eq!(EthereumTransaction::from_raw(unprotected.raw().clone()).as_ref(), Ok(&unprotected));
    let unprotected = Transaction::Ethereum(unprotected);
    assert_eq!(unprotected.clone().verify(&CHAIN), Err(TransactionError::NoChain(CHAIN.id)));
    assert!(unprotected.verify(&Chain { takes_unprotected: true, ..CHAIN }).is_ok());
    let delegating = Transaction::Ethereum(request(EthereumKind::SetCode).sign(&key()));
    let refused = delegating.verify(&Chain { takes_authorizations: false, ..CHAIN });
    assert_eq!(refused, Err(EthereumError::SetCode.into()));
}

#[test]
fn type_4_needs_a_recipient_and_an_authorization_but_no_valid_one() {
    let plain = request(EthereumKind::SetCode);
    let read = |request: EthereumRequest| EthereumTransaction::from_raw(request.sign(&key()).raw().clone());
    assert!(read(EthereumRequest { to: None, ..plain.clone() }).is_err());
    assert!(read(EthereumRequest { authorizations: Vec::new(), ..plain.clone() }).is_err());
    let valid = plain.authorizations[0];
    assert_eq!(valid.authority(), Some(key().address()));
    for invalid in [Authorization { y_parity: 2, ..valid }, Authorization { s: U256::MAX, ..valid }] {
        assert_eq!(invalid.authority(), None);
        let signed = read(EthereumRequest { authorizations: vec![invalid], ..plain.clone() });
        assert_eq!(signed.expect("it is skipped later").request().authorizations, [invalid]);
    }
}

#[test]
fn a_tip_above_the_fee_is_refused() {
    let greedy = EthereumRequest { max_tip: 2_000_000_001, ..request(EthereumKind::DynamicFee) }.sign(&key());
    let refused = Transaction::Ethereum(greedy).verify(&CHAIN);
    assert_matches!(refused, Err(TransactionError::TipAboveFee { .. }));
}

#[test]
fn unsupported_transaction_types_are_rejected_by_name() {
    let read = |first: u8| EthereumTransaction::from_raw(vec![first, 0xc0].into()).expect_err("refused");
    assert_eq!([read(3), read(5)], [EthereumError::Blobs, EthereumError::UnknownType(5)]);
    for first in [0, 0x7f, 0x80, 0xbf, 0xc0, 0xff] {
        assert!(!read(first).to_string().is_empty());
    }
    assert!(EthereumTransaction::from_raw(Bytes::new()).is_err());
}

/// The other of the two signatures that would hold (EIP-2).
#[test]
fn a_signature_with_a_high_s_is_rejected() {
    let order = U256::from_str_radix("fffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141", 16);
    let signed = request(EthereumKind::DynamicFee).sign(&key());
    let EthereumSignature { r, s, is_odd } = *signed.signature();
    let high = B256::from(order.expect("a number") - U256::from_be_bytes(s.0));
    assert_eq!(EthereumSignature::new(r, high, !is_odd), None);
    let raw = signed.request().encode_signed(&EthereumSignature { r, s: high, is_odd: !is_odd });
    assert!(EthereumTransaction::from_raw(raw.into()).is_err());
}

/// A peer may put another sender in front of a valid envelope, to spend that account's money.
#[test]
fn cry_3_a_sender_that_a_peer_names_is_recovered_again() {
    for signed in all() {
        let mut bytes = Transaction::Ethereum(signed.clone()).to_bytes();
        bytes[4..24].copy_from_slice(&[9; 20]);
        let stolen = Transaction::from_bytes(&bytes).expect("it is well formed");
        assert_eq!(stolen.sender(), Address::repeat_byte(9));
        assert_eq!(stolen.verify(&CHAIN), Err(TransactionError::BadSignature));
        let read = codec::decode::<EthereumTransaction, 1024>(&codec::encode(&signed)).expect("as written");
        assert_eq!((read.is_recovered, read.recover()), (false, Some(key().address())));
    }
}

/// The decoder makes nothing out of what it is not given.
#[test]
fn a_truncated_transaction_is_rejected() {
    for signed in all() {
        for length in 0..signed.raw().len() {
            assert!(EthereumTransaction::from_raw(signed.raw().slice(..length)).is_err(), "{length} bytes");
        }
        let stored = codec::encode(&signed);
        assert!(codec::decode::<EthereumTransaction, 1024>(&stored[..stored.len() - 1]).is_err());
    }
}

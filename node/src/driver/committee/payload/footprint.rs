//! Computes the accounts that a payload touches. The result depends only on the payload, so all members agree
//! on it. EPaxos orders two payloads relative to each other only if they touch the same accounts (EPX-10).
//!
//! - A transaction whose gas limit does not exceed its intrinsic gas cannot run code. It touches its sender,
//!   its recipient and the fee recipient.
//! - A call with an access list touches the listed accounts. The list may be incomplete, because it does not
//!   forbid other accesses (EIP-2930). The members still agree on the blocks in that case; only the order of
//!   unconfirmed transactions is left open (EPX-35).
//! - A claim of a payment name declares no account. Two claims of one name conflict because they have one sender.
//! - A transaction with authorizations (EIP-7702) touches all accounts. It changes the nonces and code of its
//!   signers, which are identified only by their signatures. A transfer to a delegated account still runs no
//!   code unless it has spare gas.
//! - Any other transaction may touch all accounts, because the payload does not say whether the recipient is
//!   a contract, and a contract may call other contracts.

use synod_consensus_core::committee::{Footprint, Payload};
use synod_ledger::execution::intrinsic_gas;
use synod_types::Payload as Decoded;
use synod_types::claim::CLAIM_ADDRESS;

/// Returns the accounts that a payload touches, for conflict detection in EPaxos.
pub fn footprint_of(payload: &Payload) -> Footprint {
    let Ok(decoded) = Decoded::from_bytes(payload.bytes()) else {
        return Footprint::everywhere();
    };
    let mut touched = Footprint::default();
    touched.is_paid.insert(decoded.fee_recipient);
    for transaction in &decoded.transactions {
        let body = transaction.body();
        let Some(to) = body.to else { return Footprint::everywhere() };
        if !body.authorizations.is_empty() {
            return Footprint::everywhere();
        }
        touched.pays.insert(transaction.sender());
        let mut declared = body
            .access_list
            .iter()
            .map(|item| item.address)
            .filter(|address| *address != CLAIM_ADDRESS)
            .peekable();
        if body.gas_limit <= intrinsic_gas(&body) {
            touched.is_paid.insert(to);
        } else if declared.peek().is_none() {
            return Footprint::everywhere();
        } else {
            touched.pays.insert(to);
            touched.pays.extend(declared);
        }
    }
    touched
}

#[cfg(test)]
mod tests {
    use synod_pool::fixture::{CHAIN, GENESIS, NOW, Terms, address, verified};
    use synod_types::ethereum::{Authorization, EthereumKey, EthereumKind, EthereumRequest};
    use synod_types::transaction::AccessListItem;
    use synod_types::{Address, Bytes, Gas, NativeTransaction, SecretKey, Transaction, U256};

    use super::super::payload_of;
    use super::*;

    const FEES: Address = Address::repeat_byte(0xfe);

    fn terms(sender: u8, to: u8) -> Terms {
        Terms { sender, to, ..Terms::default() }
    }

    fn touched(terms: &[Terms]) -> Footprint {
        let selected: Vec<_> = terms.iter().map(verified).collect();
        footprint_of(&payload_of(NOW, Address::ZERO, FEES, &selected).unwrap())
    }

    #[test]
    fn epx_10_a_transfer_touches_its_two_accounts_and_the_fee_recipient() {
        let footprint = touched(&[terms(1, 8), terms(2, 9)]);
        assert_eq!(footprint.pays, [address(1), address(2)].into());
        assert_eq!(footprint.is_paid, [address(8), address(9), FEES].into());
        assert!(!footprint.is_everywhere);
        assert!(!footprint.meets(&touched(&[terms(3, 8)])), "both pay one account");
        assert!(footprint.meets(&touched(&[terms(2, 7)])), "one account pays in both");
    }

    /// Returns a call from account 1 with an access list.
    fn declared(to: u8, accounts: &[u8]) -> NativeTransaction {
        let item = |account: &u8| AccessListItem { address: address(*account), slots: Vec::new() };
        NativeTransaction {
            chain_id: CHAIN.id,
            sender: SecretKey::from_seed(&[1; 32]).public(),
            nonce: 0,
            max_fee: 100,
            max_tip: 10,
            gas_limit: Gas(100_000),
            to: Some(address(to)),
            value: U256::ZERO,
            data: Bytes::from_static(&[1; 4]),
            access_list: accounts.iter().map(item).collect(),
            valid_until: None,
        }
    }

    fn touched_by(call: NativeTransaction) -> Footprint {
        let signed = Transaction::Native(call.sign(GENESIS, &SecretKey::from_seed(&[1; 32])));
        let verified = signed.verify(&CHAIN).unwrap();
        footprint_of(&payload_of(NOW, Address::ZERO, FEES, &[verified]).unwrap())
    }

    #[test]
    fn epx_10_a_call_with_an_access_list_touches_what_it_declares() {
        let footprint = touched_by(declared(8, &[9]));
        assert!(!footprint.is_everywhere);
        assert!(
            footprint.meets(&touched(&[terms(2, 9)])),
            "the transfer changes a balance that the call may read"
        );
        assert!(footprint.meets(&touched(&[terms(2, 8)])) && !footprint.meets(&touched(&[terms(2, 7)])));
    }

    #[test]
    fn epx_10_a_claim_declares_no_account() {
        let claim = synod_types::claim::Claim(synod_types::B256::repeat_byte(1)).to_access_list();
        let call = NativeTransaction { access_list: claim.clone(), ..declared(8, &[]) };
        assert!(touched_by(call.clone()).is_everywhere, "the call may touch any account");

        let transfer = NativeTransaction { gas_limit: Gas(25_300), data: Bytes::new(), ..call };
        assert_eq!(touched_by(transfer), touched(&[terms(1, 8)]));

        let mut call = declared(8, &[9]);
        call.access_list.extend(claim);
        assert_eq!(touched_by(call), touched_by(declared(8, &[9])));
    }

    /// A transaction with an EIP-7702 authorization must conflict with all others, even if it has no gas to
    /// run code. The authorization changes its signer's nonce, and the signer is neither the sender nor the
    /// recipient.
    #[test]
    fn epx_10_an_authorization_touches_everything() {
        let key = |byte| EthereumKey::from_bytes(&[byte; 32]).unwrap();
        let request = EthereumRequest {
            kind: EthereumKind::SetCode,
            chain_id: Some(CHAIN.id),
            nonce: 0,
            max_tip: 10,
            max_fee: 100,
            gas_limit: Gas(46_000),
            to: Some(address(8)),
            value: U256::ZERO,
            data: Bytes::new(),
            access_list: Vec::new(),
            authorizations: vec![Authorization::signed(CHAIN.id, address(9), 0, &key(2))],
        };
        let verified = Transaction::Ethereum(request.sign(&key(1))).verify(&CHAIN).unwrap();
        assert!(footprint_of(&payload_of(NOW, Address::ZERO, FEES, &[verified]).unwrap()).is_everywhere);
    }

    /// A transfer with more than the intrinsic gas may run contract code.
    #[test]
    fn epx_10_a_transaction_that_may_run_code_touches_everything() {
        let plain = Terms::default();
        for terms in [Terms { gas: 21_001, ..plain.clone() }, Terms { gas: 60_000, data: 4, ..plain.clone() }]
        {
            assert!(touched(&[plain.clone(), terms]).is_everywhere);
        }
        let creation = NativeTransaction { to: None, ..declared(8, &[9]) };
        assert!(touched_by(creation).is_everywhere);
        let nonsense = Payload::new(vec![7; 40].into()).unwrap();
        assert!(footprint_of(&nonsense).is_everywhere);
    }
}

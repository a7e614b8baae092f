//! Signs and verifies transactions, and converts them to the payment engine's types.

use synod_api::codes;
use synod_api::types::{AccessView, TransactionView};
use synod_client::failure::{Failure, Outcome};
use synod_files::keyfile::AccountKey;
use synod_types::claim::Claim;
use synod_types::transaction::{AccessListItem, Chain};
use synod_types::{Address, Gas, Height, Transaction};

use super::draft::{Unsigned, expiry_unsupported_error};
use super::engine::{Sign, Signed};
use super::fees::Fees;
use super::record::Call;
use crate::home::network::Network;

/// Signs with an account's key for one network.
pub(super) struct KeySigner<'a> {
    key: &'a AccountKey,
    sender: Address,
    network: &'a Network,
}

impl<'a> KeySigner<'a> {
    /// Creates a signer. Fails if `fees` sets an expiry height and `key` is an Ethereum key, because Ethereum
    /// transactions cannot expire.
    pub(super) fn new(key: &'a AccountKey, network: &'a Network, fees: &Fees) -> Outcome<Self> {
        if matches!(key, AccountKey::Ethereum(_)) && fees.valid_until.is_some() {
            return Err(expiry_unsupported_error());
        }
        Ok(Self { key, sender: key.address(), network })
    }
}

impl Sign for KeySigner<'_> {
    fn sign(&self, nonce: u64, call: &Call, fees: &Fees) -> Signed {
        let unsigned = Unsigned::new(self.sender, nonce, call.clone(), fees);
        sign(unsigned, self.network, self.key).expect("the constructor has checked the fees")
    }
}

impl From<&TransactionView> for Signed {
    fn from(transaction: &TransactionView) -> Self {
        let access =
            |entry: &AccessView| AccessListItem { address: entry.address, slots: entry.slots.clone() };
        let fees = Fees {
            max_fee: transaction.max_fee,
            max_tip: transaction.max_tip,
            gas_limit: Gas(transaction.gas_limit),
            valid_until: transaction.valid_until.map(Height),
            claim: Claim::find(&Vec::from_iter(transaction.access_list.iter().map(access))),
        };
        Self {
            id: transaction.id,
            nonce: transaction.nonce,
            call: transaction.into(),
            fees,
            raw: transaction.raw.clone(),
        }
    }
}

/// Signs a transaction without changing any of its fields.
///
/// # Errors
/// Fails if the transaction has an expiry height and the key belongs to an Ethereum account.
pub fn sign(unsigned: Unsigned, network: &Network, key: &AccountKey) -> Outcome<Signed> {
    let nonce = unsigned.nonce;
    let call = unsigned.call();
    let fees = unsigned.fees();
    let transaction = unsigned.sign(network, key)?;
    Ok(Signed {
        id: transaction.id(network.genesis_hash),
        nonce,
        call,
        fees,
        raw: transaction.to_bytes().into(),
    })
}

/// Verifies a transaction that was signed outside this wallet, and returns it together with its decoded
/// fields.
///
/// # Errors
/// Fails if `raw` is not a validly signed transaction for `network`, or if it has EIP-7702 authorisations.
pub fn verify(raw: &[u8], network: &Network) -> Outcome<(Signed, Unsigned)> {
    let invalid = |error: &dyn std::fmt::Display| Failure::failed(codes::MALFORMED, error.to_string());
    let transaction = Transaction::from_bytes(raw).map_err(|error| invalid(&error))?;
    // A copy with a higher fee would lose the authorizations.
    if !transaction.body().authorizations.is_empty() {
        return Err(invalid(&"the wallet does not handle transactions with authorizations (EIP-7702)")
            .hint("send or replace it with the tool that signed it"));
    }
    let raw = transaction.to_bytes().into();
    let chain = Chain { takes_ethereum: true, ..Chain::native(network.chain_id, network.genesis_hash) };
    let verified = transaction.verify(&chain).map_err(|error| invalid(&error))?;
    let content = Unsigned::of(&verified);
    let signed =
        Signed { id: verified.id(), nonce: content.nonce, call: content.call(), fees: content.fees(), raw };
    Ok((signed, content))
}

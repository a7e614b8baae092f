//! Defines transactions, and the validation that does not depend on the state.
//!
//! A native transaction is signed with ed25519 over `"synod/transaction/v1" ‖ genesis hash ‖ canonical
//! bytes`, and its id is the SHA-256 of exactly those bytes. The id does not cover the signature, so altering
//! the signature cannot change the id (CRY-3, CRY-4). The signed bytes include neither an epoch nor a member,
//! so pending transactions stay valid when the committee changes.
//!
//! A network may also accept Ethereum transactions ([`crate::ethereum`]), if its rules allow them. New
//! variants of [`Transaction`] are only added at the end, so the encoding of native transactions never
//! changes.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use alloy_primitives::{Address, B256, Bytes, U256};
use serde::{Deserialize, Serialize};

use crate::address::{address_of, addresses_of};
use crate::codec::{self, DecodeError, TRANSACTION_LIMIT, fixed};
use crate::ethereum::{Authorization, EthereumError, EthereumTransaction};
use crate::genesis::Genesis;
use crate::hash::{sha256, sha256_each};
use crate::keys::{PublicKey, SecretKey};
use crate::number::{Gas, Height};
use crate::signature::{self, Claim, KnownKeys, Signature};

/// The domain tag in the signed bytes of a native transaction.
#[doc(hidden)]
pub const TRANSACTION_TAG: &[u8] = b"synod/transaction/v1";

/// A transaction's id, printed as `0x` hex.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TransactionId(#[serde(with = "fixed")] pub B256);

impl fmt::Display for TransactionId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&alloy_primitives::hex::encode_prefixed(self.0))
    }
}

impl fmt::Debug for TransactionId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

impl FromStr for TransactionId {
    type Err = alloy_primitives::hex::FromHexError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Self)
    }
}

/// An address and those of its storage slots that a transaction will access (EIP-2930).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessListItem {
    /// The address of the account to be accessed.
    #[serde(with = "fixed")]
    pub address: Address,
    /// The keys of the storage slots to be accessed.
    #[serde(with = "fixed::list")]
    pub slots: Vec<B256>,
}

/// A native transaction without its signature.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NativeTransaction {
    /// The chain's id. The signature also covers the genesis hash.
    pub chain_id: u64,
    /// The public key of the account that signs and pays for the transaction.
    pub sender: PublicKey,
    /// The number of the sender's earlier transactions.
    pub nonce: u64,
    /// The maximum total fee, in wei per gas, including the tip.
    pub max_fee: u128,
    /// The maximum tip (priority fee), in wei per gas.
    pub max_tip: u128,
    /// The maximum gas that the transaction may use.
    pub gas_limit: Gas,
    /// The recipient; `None` creates a contract.
    #[serde(with = "fixed::option")]
    pub to: Option<Address>,
    /// The amount to transfer, in wei.
    #[serde(with = "fixed")]
    pub value: U256,
    /// The input of a call, or the code that creates a contract.
    pub data: Bytes,
    /// The addresses and storage slots that the transaction expects to access (EIP-2930).
    pub access_list: Vec<AccessListItem>,
    /// The last height at which a block may include the transaction; `None` for no limit.
    pub valid_until: Option<Height>,
}

impl NativeTransaction {
    /// Returns the message that the sender signs. The transaction id is the SHA-256 of this message.
    pub fn signed_bytes(&self, genesis: B256) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(320 + self.data.len());
        self.append_signed_bytes(genesis, &mut bytes);
        bytes
    }

    fn append_signed_bytes(&self, genesis: B256, bytes: &mut Vec<u8>) {
        bytes.extend_from_slice(TRANSACTION_TAG);
        bytes.extend_from_slice(genesis.as_slice());
        codec::encode_into(bytes, self);
    }

    /// Signs the transaction for the network with the genesis hash `genesis`. `key` must match the `sender`
    /// field.
    pub fn sign(self, genesis: B256, key: &SecretKey) -> SignedNative {
        let signature = key.sign(&self.signed_bytes(genesis));
        SignedNative { transaction: self, signature }
    }

    /// Returns the sender's address, derived from its public key.
    pub fn sender_address(&self) -> Address {
        address_of(&self.sender)
    }

    /// Returns the fields that native and Ethereum transactions have in common.
    #[inline]
    pub fn body(&self) -> Body<'_> {
        Body {
            nonce: self.nonce,
            max_fee: self.max_fee,
            max_tip: self.max_tip,
            gas_limit: self.gas_limit,
            to: self.to,
            value: self.value,
            data: &self.data,
            access_list: &self.access_list,
            authorizations: &[],
            valid_until: self.valid_until,
        }
    }
}

/// The fields that native and Ethereum transactions have in common. Together with the id and the sender, they
/// are all that the mempool and the ledger need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Body<'a> {
    /// The number of the sender's earlier transactions.
    pub nonce: u64,
    /// The maximum total fee, in wei per gas, including the tip.
    pub max_fee: u128,
    /// The maximum tip (priority fee), in wei per gas.
    pub max_tip: u128,
    /// The maximum gas that the transaction may use.
    pub gas_limit: Gas,
    /// The recipient; `None` creates a contract.
    pub to: Option<Address>,
    /// The amount to transfer, in wei.
    pub value: U256,
    /// The input of a call, or the code that creates a contract.
    pub data: &'a Bytes,
    /// The addresses and storage slots that the transaction expects to access (EIP-2930).
    pub access_list: &'a [AccessListItem],
    /// The authorizations that set accounts' code (EIP-7702). Native transactions have none.
    pub authorizations: &'a [Authorization],
    /// The last height at which a block may include the transaction; `None` for no limit.
    pub valid_until: Option<Height>,
}

/// A native transaction with its signature.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedNative {
    /// The transaction's fields, which the signature covers.
    pub transaction: NativeTransaction,
    /// The sender's signature of [`NativeTransaction::signed_bytes`].
    pub signature: Signature,
}

/// Any transaction that a block can contain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Transaction {
    /// A native transaction, signed with ed25519.
    Native(SignedNative),
    /// A transaction in Ethereum's format, signed with secp256k1.
    Ethereum(EthereumTransaction),
}

/// The identity and accepted transaction types of a chain, against which transactions are verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Chain {
    /// The chain id that transactions must specify.
    pub id: u64,
    /// The genesis hash, which native signatures cover.
    pub genesis: B256,
    /// True if the chain accepts Ethereum transactions.
    pub takes_ethereum: bool,
    /// True if the chain accepts Ethereum transactions without a chain id (before EIP-155).
    pub takes_unprotected: bool,
    /// True if the chain accepts Ethereum transactions with EIP-7702 authorizations.
    pub takes_authorizations: bool,
}

impl Chain {
    /// Returns a copy of these parameters that accepts every transaction type that a rule amendment could
    /// enable.
    #[must_use]
    pub const fn at_its_widest(self) -> Self {
        Self { takes_ethereum: true, takes_authorizations: true, ..self }
    }

    /// Checks that the chain's current rules allow this transaction's type. Use it for a transaction that was
    /// verified with all types enabled ([`Self::at_its_widest`]).
    ///
    /// # Errors
    /// Fails with the [`TransactionError`] that [`Transaction::verify`] would return.
    pub fn takes(&self, verified: &VerifiedTransaction) -> Result<(), TransactionError> {
        match verified.transaction() {
            Transaction::Native(_) => Ok(()),
            other => other.check_fields(self),
        }
    }

    /// Returns the parameters of a chain that accepts only native transactions.
    pub const fn native(id: u64, genesis: B256) -> Self {
        Self { id, genesis, takes_ethereum: false, takes_unprotected: false, takes_authorizations: false }
    }
}

impl From<&Genesis> for Chain {
    fn from(genesis: &Genesis) -> Self {
        Self {
            id: genesis.chain_id,
            genesis: genesis.hash(),
            takes_ethereum: genesis.ethereum_transactions,
            takes_unprotected: genesis.unprotected_transactions,
            takes_authorizations: genesis.forks().take_authorizations(),
        }
    }
}

/// The reason why a transaction is invalid regardless of the state.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransactionError {
    /// The bytes cannot be decoded as a transaction.
    #[error("not a transaction: {0}")]
    Decode(#[from] DecodeError),
    /// The transaction was signed for another chain.
    #[error("signed for chain {theirs}, but this is chain {ours}")]
    WrongChain {
        /// The transaction's chain id.
        theirs: u64,
        /// This chain's id.
        ours: u64,
    },
    /// The transaction was signed without a chain id, so it could be replayed on any chain.
    #[error("signed without a chain id (before EIP-155): sign it for chain {0}")]
    NoChain(u64),
    /// The network accepts native transactions only.
    #[error("this network's rules do not allow Ethereum transactions, only native ones")]
    NativeOnly,
    /// The Ethereum transaction is malformed, or has an unsupported type.
    #[error(transparent)]
    Ethereum(#[from] EthereumError),
    /// The signature is invalid. It may have been made with another key or for another genesis, or the
    /// transaction was altered.
    #[error("the signature does not match the sender, the transaction and this chain")]
    BadSignature,
    /// The sender's public key is of small order or not canonical, so it cannot own an account (CRY-2).
    #[error("the sender's public key is of small order or not canonical")]
    WeakKey,
    /// The maximum tip exceeds the maximum total fee.
    #[error("the tip {tip} is higher than the whole fee {fee}, which includes it")]
    TipAboveFee {
        /// The transaction's maximum tip, in wei per gas.
        tip: u128,
        /// The transaction's maximum total fee, in wei per gas.
        fee: u128,
    },
}

impl Transaction {
    /// Returns the fields that native and Ethereum transactions have in common.
    #[inline]
    pub fn body(&self) -> Body<'_> {
        match self {
            Self::Native(signed) => signed.transaction.body(),
            Self::Ethereum(signed) => signed.request().body(),
        }
    }

    /// Returns the name of the transaction's format, either `native` or `ethereum`.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Native(_) => "native",
            Self::Ethereum(_) => "ethereum",
        }
    }

    /// Returns the signer's ed25519 public key, or `None` for an Ethereum transaction.
    pub fn public_key(&self) -> Option<PublicKey> {
        match self {
            Self::Native(signed) => Some(signed.transaction.sender),
            Self::Ethereum(_) => None,
        }
    }

    /// Returns the claimed sender's address, without verifying the signature.
    pub fn sender(&self) -> Address {
        match self {
            Self::Native(signed) => signed.transaction.sender_address(),
            Self::Ethereum(signed) => signed.sender(),
        }
    }

    /// Returns the transaction's id on the network with the genesis hash `genesis`.
    pub fn id(&self, genesis: B256) -> TransactionId {
        match self {
            Self::Native(signed) => id_of(&signed.transaction.signed_bytes(genesis)),
            Self::Ethereum(signed) => TransactionId(signed.hash()),
        }
    }

    /// Returns the transaction's canonical encoding, as stored on disk and sent to peers.
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Returns the length of the transaction's canonical encoding, in bytes. The field sizes are added up
    /// instead of encoding the transaction, because encoding a transfer takes as long as executing it.
    pub fn encoded_length(&self) -> usize {
        const KIND: usize = 4;
        const FIXED: usize = 8 + 32 + 8 + 16 + 16 + 8 + 1 + 32 + 8 + 8 + 1 + 64;
        let native = match self {
            Self::Native(signed) => &signed.transaction,
            Self::Ethereum(signed) => return KIND + signed.encoded_length(),
        };
        let to = if native.to.is_some() { 20 } else { 0 };
        let valid_until = if native.valid_until.is_some() { 8 } else { 0 };
        let access_list: usize = native.access_list.iter().map(|item| 20 + 8 + 32 * item.slots.len()).sum();
        KIND + FIXED + to + valid_until + native.data.len() + access_list
    }

    /// Decodes a transaction from its canonical encoding, which is limited to [`TRANSACTION_LIMIT`] bytes.
    ///
    /// # Errors
    /// Fails with [`TransactionError::Decode`] if the bytes are invalid.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, TransactionError> {
        Ok(codec::decode::<Self, TRANSACTION_LIMIT>(bytes)?)
    }

    /// Checks everything that does not depend on the state: the chain, the key, the fees and the signature.
    pub fn verify(self, chain: &Chain) -> Result<VerifiedTransaction, TransactionError> {
        self.check_fields(chain)?;
        let holds = match &self {
            Self::Native(SignedNative { transaction, signature }) => {
                signature::verify(&transaction.sender, &transaction.signed_bytes(chain.genesis), signature)
            }
            Self::Ethereum(signed) => signed.recover() == Some(signed.sender()),
        };
        if holds { Ok(self.accepted_before(chain.genesis)) } else { Err(TransactionError::BadSignature) }
    }

    /// Marks the transaction as verified without any checks. Use this only for transactions from already
    /// accepted blocks, read from this node's own checksummed log.
    pub fn accepted_before(self, genesis: B256) -> VerifiedTransaction {
        let id = self.id(genesis);
        let sender = self.sender();
        VerifiedTransaction(Arc::new(Checked { transaction: self, id, sender }))
    }

    /// Performs all stateless checks except signature verification.
    pub(crate) fn check_fields(&self, chain: &Chain) -> Result<(), TransactionError> {
        let signed_for = match self {
            Self::Native(signed) => signed.transaction.chain_id,
            Self::Ethereum(_) if !chain.takes_ethereum => return Err(TransactionError::NativeOnly),
            Self::Ethereum(signed) => {
                let named = signed.request().chain_id.or(chain.takes_unprotected.then_some(chain.id));
                named.ok_or(TransactionError::NoChain(chain.id))?
            }
        };
        if signed_for != chain.id {
            return Err(TransactionError::WrongChain { theirs: signed_for, ours: chain.id });
        }
        let Body { max_tip: tip, max_fee: fee, authorizations, .. } = self.body();
        if !authorizations.is_empty() && !chain.takes_authorizations {
            return Err(EthereumError::SetCode.into());
        }
        if tip > fee {
            return Err(TransactionError::TipAboveFee { tip, fee });
        }
        if self.public_key().is_some_and(|key| !key.is_encoded_as_an_owner()) {
            return Err(TransactionError::WeakKey);
        }
        Ok(())
    }
}

fn id_of(signed_bytes: &[u8]) -> TransactionId {
    TransactionId(sha256(&[signed_bytes]))
}

/// Verifies many transactions, batching the ed25519 signatures (CRY-1). Returns one result per transaction,
/// in order, equal to the result of [`Transaction::verify`].
#[doc(hidden)]
pub fn verify_transactions(
    transactions: &[&Transaction],
    chain: &Chain,
    keys: &KnownKeys,
    randomness: &mut dyn rand_core::CryptoRng,
) -> Vec<Result<VerifiedTransaction, TransactionError>> {
    let forms: Vec<_> = transactions
        .iter()
        .map(|transaction| transaction.check_fields(chain).map(|()| *transaction))
        .collect();
    // The signed bytes of all well-formed native transactions share one buffer.
    let mut bytes = Vec::with_capacity(codec::USUAL_LENGTH * transactions.len());
    let mut natives = Vec::new();
    for transaction in forms.iter().flatten() {
        if let Transaction::Native(signed) = transaction {
            let start = bytes.len();
            signed.transaction.append_signed_bytes(chain.genesis, &mut bytes);
            natives.push((signed, start..bytes.len()));
        }
    }
    let claims: Vec<Claim<'_>> = natives
        .into_iter()
        .map(|(signed, at)| Claim {
            key: signed.transaction.sender,
            message: &bytes[at],
            signature: signed.signature,
        })
        .collect();
    let ids = sha256_each(&claims, |claim, bytes| bytes.extend_from_slice(claim.message));
    let senders = addresses_of(claims.iter().map(|claim| claim.key));
    let mut results = keys.verify_batch(&claims, randomness).into_iter().zip(ids).zip(senders);
    let verdict = |form: Result<&Transaction, TransactionError>| {
        let transaction = form?.clone();
        let Transaction::Native(_) = transaction else { return transaction.verify(chain) };
        let ((holds, id), sender) = results.next().expect("one result for each claim");
        if !holds {
            return Err(TransactionError::BadSignature);
        }
        Ok(VerifiedTransaction(Arc::new(Checked { transaction, id: TransactionId(id), sender })))
    };
    forms.into_iter().map(verdict).collect()
}

/// A transaction whose signature has been verified. The mempool and the ledger accept only this type, so each
/// transaction is verified once, on arrival. Cloning is cheap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedTransaction(Arc<Checked>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Checked {
    transaction: Transaction,
    id: TransactionId,
    sender: Address,
}

impl VerifiedTransaction {
    /// Returns the underlying signed transaction.
    pub fn transaction(&self) -> &Transaction {
        &self.0.transaction
    }

    /// Returns the fields that native and Ethereum transactions have in common.
    #[inline]
    pub fn body(&self) -> Body<'_> {
        self.0.transaction.body()
    }

    /// Returns the transaction's id.
    pub fn id(&self) -> TransactionId {
        self.0.id
    }

    /// Returns the sender's address.
    pub fn sender(&self) -> Address {
        self.0.sender
    }

    /// Unwraps the signed transaction, discarding its verified status.
    pub fn into_transaction(self) -> Transaction {
        Arc::unwrap_or_clone(self.0).transaction
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GENESIS: B256 = B256::repeat_byte(0xaa);

    fn key() -> SecretKey {
        SecretKey::from_seed(&[1; 32])
    }

    fn sample() -> NativeTransaction {
        NativeTransaction {
            chain_id: 7,
            sender: key().public(),
            nonce: 3,
            max_fee: 2_000_000_000,
            max_tip: 1_000_000_000,
            gas_limit: Gas(21_000),
            to: Some(Address::repeat_byte(0x22)),
            value: U256::from(12_500),
            data: Bytes::new(),
            access_list: Vec::new(),
            valid_until: None,
        }
    }

    fn chain() -> Chain {
        Chain::native(7, GENESIS)
    }

    fn signed() -> Transaction {
        Transaction::Native(sample().sign(GENESIS, &key()))
    }

    #[test]
    fn golden_bytes_of_a_transfer() {
        let bytes = signed().to_bytes();
        let digest = sha256(&[&bytes]);
        assert_eq!(
            (bytes.len(), digest.to_string().as_str()),
            (226, "0xd31697377e7039b44f1706c8fe2a7d70588d093c798d81e105827cdfc46fe632")
        );
        let id = signed().verify(&chain()).expect("valid").id();
        assert_eq!(id.to_string(), "0xd5405721e9dba7f3b51da6ea30155cdf8bcdb611e3b72702da7bba4d4ce114a8");
    }

    #[test]
    fn cry_4_every_changed_byte_is_refused() {
        let bytes = signed().to_bytes();
        for index in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[index] ^= 1;
            let verdict = Transaction::from_bytes(&changed).and_then(|decoded| decoded.verify(&chain()));
            assert!(verdict.is_err(), "byte {index}");
        }
    }

    #[test]
    fn cry_4_another_genesis_or_chain_is_refused() {
        assert_eq!(signed().verify(&Chain::native(7, B256::ZERO)), Err(TransactionError::BadSignature));
        assert_eq!(
            signed().verify(&Chain::native(8, GENESIS)),
            Err(TransactionError::WrongChain { theirs: 7, ours: 8 })
        );
    }

    #[test]
    fn cry_3_the_signature_is_no_part_of_the_id() {
        let Transaction::Native(mut other) = signed() else { unreachable!() };
        other.signature.0[0] ^= 1;
        let verified = signed().verify(&chain()).expect("valid");
        assert_eq!(verified.id(), Transaction::Native(other).id(chain().genesis));
    }

    #[test]
    fn cry_2_a_small_order_key_owns_no_account() {
        let mut transaction = sample();
        transaction.sender = PublicKey({
            let mut one = [0; 32];
            one[0] = 1;
            one
        });
        let signed = Transaction::Native(SignedNative { transaction, signature: Signature([0; 64]) });
        assert_eq!(signed.verify(&chain()), Err(TransactionError::WeakKey));
    }
}

//! Shows a transaction before it is signed: each amount in SYN and in wei, each account by name and by address.

use std::fmt;

use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::keyfile::AccountKey;
use synod_types::amount::{format_gwei, format_syn};
use synod_types::claim::Claim;
use synod_types::ethereum::{EthereumKind, EthereumRequest};
use synod_types::transaction::AccessListItem;
use synod_types::{Address, Bytes, Gas, Height, NativeTransaction, Transaction, U256, VerifiedTransaction};

use super::fees::Fees;
use super::record::Call;
use crate::home::network::Network;
use crate::names::{Account, Names};
use crate::text::count;
use crate::tokens::Token;

/// An unsigned transaction with the names of its accounts, for display before the user confirms it.
#[derive(Debug, Clone)]
pub struct Draft<'a> {
    /// The network for which the transaction will be signed.
    pub network: &'a Network,
    /// The account that sends the transaction and pays its fee.
    pub from: &'a Account,
    /// The recipient; `None` creates a contract.
    pub to: Option<&'a Account>,
    /// A human-readable description of the contract call, such as `transfer(bob, 12)`.
    pub action: Option<&'a str>,
    /// The token payment that the transaction makes, which is shown instead of the call to the token's contract.
    pub token_payment: Option<TokenPayment<'a>>,
    /// The transaction to sign.
    pub transaction: &'a Unsigned,
}

/// The meaning of an ERC-20 `transfer` call.
#[derive(Debug, Clone)]
pub struct TokenPayment<'a> {
    token: &'a Token,
    payee: Account,
    amount: U256,
}

impl<'a> TokenPayment<'a> {
    /// Decodes `call`. Returns `None` unless it transfers `token`.
    ///
    /// # Errors
    /// Fails if the wallet's names cannot be read.
    pub fn of(call: &Call, token: Option<&'a Token>, names: &Names) -> Outcome<Option<Self>> {
        let Some((token, transfer)) = token.zip(call.transfer()) else { return Ok(None) };
        if transfer.token != Some(token.contract.address) {
            return Ok(None);
        }
        let payee = Account { name: names.title(transfer.to)?, address: transfer.to };
        Ok(Some(Self { token, payee, amount: transfer.amount }))
    }
}

/// The fields of an unsigned transaction, which can be signed with either a native (ed25519) or an Ethereum
/// (secp256k1) key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unsigned {
    /// The address that sends the transaction and pays its fee.
    pub sender: Address,
    /// The transaction's sequence number within the sender's account.
    pub nonce: u64,
    /// The highest price for a unit of gas, in wei, including the tip.
    pub max_fee: u128,
    /// The highest tip for a unit of gas, in wei.
    pub max_tip: u128,
    /// The maximum amount of gas that the transaction may use.
    pub gas_limit: Gas,
    /// The recipient; `None` creates a contract.
    pub to: Option<Address>,
    /// The amount to transfer, in wei.
    pub value: U256,
    /// The input of a call, or the code that creates a contract.
    pub data: Bytes,
    /// The addresses and storage keys that the transaction declares in advance (EIP-2930).
    pub access_list: Vec<AccessListItem>,
    /// The height of the last block that may include the transaction. Must be `None` for Ethereum
    /// transactions, which cannot expire.
    pub valid_until: Option<Height>,
}

/// Returns the error for using `--valid-until` with an Ethereum account, whose transactions cannot expire.
pub fn expiry_unsupported_error() -> Failure {
    Failure::usage(codes::NO_EXPIRY, "transactions of Ethereum accounts cannot expire")
        .hint("leave out --valid-until")
}

impl Unsigned {
    /// Builds an unsigned transaction from `sender`, whose access list holds only the claim in `fees`.
    pub fn new(sender: Address, nonce: u64, call: Call, fees: &Fees) -> Self {
        let Call { to, value, data } = call;
        let Fees { max_fee, max_tip, gas_limit, valid_until, claim } = *fees;
        Self {
            sender,
            nonce,
            max_fee,
            max_tip,
            gas_limit,
            to,
            value,
            data,
            access_list: claim.map_or_default(Claim::to_access_list),
            valid_until,
        }
    }

    /// Returns the transaction's recipient, value and call data.
    pub fn call(&self) -> Call {
        Call { to: self.to, value: self.value, data: self.data.clone() }
    }

    /// Returns the transaction's fee cap, tip, gas limit, expiry height and claim.
    pub fn fees(&self) -> Fees {
        Fees {
            max_fee: self.max_fee,
            max_tip: self.max_tip,
            gas_limit: self.gas_limit,
            valid_until: self.valid_until,
            claim: Claim::find(&self.access_list),
        }
    }

    /// Copies the fields of a signed transaction, without its signature.
    pub fn of(transaction: &VerifiedTransaction) -> Self {
        let body = transaction.body();
        Self {
            sender: transaction.sender(),
            nonce: body.nonce,
            max_fee: body.max_fee,
            max_tip: body.max_tip,
            gas_limit: body.gas_limit,
            to: body.to,
            value: body.value,
            data: body.data.clone(),
            access_list: body.access_list.to_vec(),
            valid_until: body.valid_until,
        }
    }

    /// Signs the transaction for `network`.
    ///
    /// # Errors
    /// Fails if `valid_until` is set and `key` is an Ethereum key, because Ethereum transactions cannot
    /// expire.
    pub fn sign(self, network: &Network, key: &AccountKey) -> Outcome<Transaction> {
        let Self { nonce, max_fee, max_tip, gas_limit, to, value, data, access_list, valid_until, .. } = self;
        let chain_id = network.chain_id;
        match key {
            AccountKey::Native(key) => {
                let sender = key.public();
                let native = NativeTransaction {
                    chain_id,
                    sender,
                    nonce,
                    max_fee,
                    max_tip,
                    gas_limit,
                    to,
                    value,
                    data,
                    access_list,
                    valid_until,
                };
                Ok(Transaction::Native(native.sign(network.genesis_hash, key)))
            }
            AccountKey::Ethereum(_) if valid_until.is_some() => Err(expiry_unsupported_error()),
            AccountKey::Ethereum(key) => {
                let kind = EthereumKind::DynamicFee;
                let chain_id = Some(chain_id);
                let request = EthereumRequest {
                    kind,
                    chain_id,
                    nonce,
                    max_tip,
                    max_fee,
                    gas_limit,
                    to,
                    value,
                    data,
                    access_list,
                    authorizations: Vec::new(),
                };
                Ok(Transaction::Ethereum(request.sign(key)))
            }
        }
    }
}

impl Draft<'_> {
    /// Writes what the transaction pays or does, and to whom.
    fn write_purpose(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(TokenPayment { token, payee, amount }) = &self.token_payment {
            writeln!(formatter, "  amount   {}", token.format_amount(*amount))?;
            writeln!(formatter, "  from     {}", self.from)?;
            return writeln!(formatter, "  to       {payee}");
        }

        let transaction = self.transaction;
        writeln!(formatter, "  amount   {}", format_syn_and_wei(transaction.value))?;
        writeln!(formatter, "  from     {}", self.from)?;
        match self.to {
            Some(to) => writeln!(formatter, "  to       {to}")?,
            None => writeln!(formatter, "  to       a new contract")?,
        }
        if let Some(action) = self.action {
            writeln!(formatter, "  does     {action}")?;
        } else if !transaction.data.is_empty() {
            writeln!(formatter, "  data     {}", count(transaction.data.len() as u64, "byte"))?;
        }
        Ok(())
    }
}

impl fmt::Display for Draft<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let transaction = self.transaction;
        let fees = transaction.fees();
        let gwei = |wei: u128| format_gwei(U256::from(wei));
        self.write_purpose(formatter)?;
        writeln!(formatter, "  fee      at most {}", format_syn_and_wei(fees.max_total()))?;
        let max_fee = gwei(fees.max_fee);
        let tip = gwei(fees.max_tip);
        writeln!(
            formatter,
            "           {} gas, at most {max_fee} gwei each, {tip} of it a tip",
            fees.gas_limit
        )?;
        if let Some(height) = fees.expiry() {
            writeln!(formatter, "  until    block {height}")?;
        }
        write!(formatter, "  nonce    {} on {}", transaction.nonce, self.network.title())
    }
}

/// Formats an amount in both SYN and wei: `12.5 SYN (12500000000000000000 wei)`.
pub fn format_syn_and_wei(wei: U256) -> String {
    format!("{} SYN ({wei} wei)", format_syn(wei))
}

/// An amount of the native coin. It is displayed in SYN, and serialised as a decimal string of wei.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Wei(pub U256);

impl Serialize for Wei {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl fmt::Display for Wei {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&format!("{} SYN", format_syn(self.0)))
    }
}

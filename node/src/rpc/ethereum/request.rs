//! Parses the call objects and log filters that Ethereum tools send. Unknown fields are ignored.

use alloy_primitives::{Address, B256, Bytes, U64, U128, U256};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use synod_api::types::{AccessView, ApiError, BlockReference, CallRequest, ErrorCode, FeesView, LogsFilter};
use synod_ledger::overrides::Overrides;
use synod_types::ethereum::{Authorization, EthereumError, EthereumKind, EthereumRequest};
use synod_types::transaction::{AccessListItem, TransactionError};
use synod_types::{BlockHash, Gas, Height};

use super::reference::Reference;
use super::submit::decoding_error;
use super::with_geth_wording;
use crate::rpc::backend::{Backend, Simulation};
use crate::rpc::contracts::check_filter_limits;

/// The call object of `eth_call` or `eth_sendTransaction`: an unsigned transaction whose fields are all
/// optional.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Unsigned {
    r#type: Option<Value>,
    chain_id: Option<Value>,
    from: Option<Address>,
    to: Option<Address>,
    gas: Option<U64>,
    gas_price: Option<U128>,
    max_fee_per_gas: Option<U128>,
    max_priority_fee_per_gas: Option<U128>,
    value: Option<U256>,
    /// The call data. Newer tools name the field `input`, older tools name it `data`, and some send both.
    input: Option<Bytes>,
    data: Option<Bytes>,
    nonce: Option<U64>,
    access_list: Option<Vec<Access>>,
    /// A field of blob transactions (EIP-4844), which is parsed only in order to reject them.
    blob_versioned_hashes: Option<Vec<IgnoredAny>>,
    blobs: Option<Vec<IgnoredAny>>,
    commitments: Option<Vec<IgnoredAny>>,
    proofs: Option<Vec<IgnoredAny>>,
    max_fee_per_blob_gas: Option<U256>,
    /// The authorizations of a set-code transaction (EIP-7702).
    authorization_list: Option<Vec<Authorization>>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Access {
    address: Address,
    storage_keys: Vec<B256>,
}

impl Unsigned {
    /// Returns the `from` account, which must sign the transaction.
    pub fn sender(&self) -> Option<Address> {
        self.from
    }

    /// Returns the nonce, if the request names one.
    pub fn nonce(&self) -> Option<u64> {
        self.nonce.map(|nonce| nonce.to())
    }

    /// Builds the transaction to sign. A missing type is inferred from the fields, missing fees are set high
    /// enough for the next blocks, and a missing gas limit becomes 0.
    ///
    /// # Errors
    /// Fails if the request names another chain, or a type that does not match its fields.
    pub fn into_transaction(
        mut self,
        chain_id: u64,
        nonce: u64,
        fees: &FeesView,
    ) -> Result<EthereumRequest, ApiError> {
        parse_hex_field(self.chain_id.as_ref(), "chainId")?
            .map_or(Ok(()), |theirs| ensure_same_chain_id(theirs, chain_id))?;
        self.check_data()?;
        let kind = self.kind()?;
        let price = |price: Option<U128>| price.map(|price| price.to::<u128>());
        let fee = price(self.max_fee_per_gas.or(self.gas_price));
        let tip = price(self.max_priority_fee_per_gas);
        let (max_fee, max_tip) = if kind.has_tip() {
            let tip = tip.unwrap_or(fees.suggested_tip.min(fee.unwrap_or(u128::MAX)));
            (fee.unwrap_or(fees.next_base_fee.saturating_mul(2).saturating_add(tip)), tip)
        } else {
            let price = fee.unwrap_or(fees.next_base_fee.saturating_add(fees.suggested_tip));
            (price, price)
        };
        let authorizations = self.authorization_list.take().unwrap_or_default();
        let CallRequest { to, data, value, gas_limit, access_list, .. } = self.into_call_request()?;
        let access_list =
            access_list.into_iter().map(|AccessView { address, slots }| AccessListItem { address, slots });
        Ok(EthereumRequest {
            kind,
            chain_id: Some(chain_id),
            nonce,
            max_tip,
            max_fee,
            gas_limit: Gas(gas_limit.unwrap_or_default()),
            to,
            value,
            data,
            access_list: access_list.collect(),
            authorizations,
        })
    }

    /// Rejects a call whose `chainId` names another chain. `0x0` counts as unset, because some libraries fill
    /// in every field.
    pub(super) fn check_chain(&self, ours: u64) -> Result<(), ApiError> {
        let theirs = parse_hex_field(self.chain_id.as_ref(), "chainId").ok().flatten();
        theirs.filter(|theirs| *theirs > 0).map_or(Ok(()), |theirs| ensure_same_chain_id(theirs, ours))
    }

    /// Rejects a transaction request whose `data` and `input` fields conflict. Also rejects one with neither
    /// a recipient nor data, because it would send its value to a new contract without code.
    ///
    /// The error messages begin with geth's wording.
    fn check_data(&self) -> Result<(), ApiError> {
        let sentence = match [&self.input, &self.data]
            .map(|bytes| bytes.as_ref().filter(|bytes| !bytes.is_empty()))
        {
            [Some(input), Some(data)] if input != data => r#"both "data" and "input" are set and not equal"#,
            [None, None] if self.to.is_none() => {
                r#"contract creation without any data provided: a payment needs "to""#
            }
            _ => return Ok(()),
        };
        Err(ApiError::new(ErrorCode::Malformed, sentence))
    }

    fn kind(&self) -> Result<EthereumKind, ApiError> {
        let has_access_list = self.access_list.as_ref().is_some_and(|list| !list.is_empty());
        let has_authorizations = self.authorization_list.as_ref().is_some_and(|list| !list.is_empty());
        let has_one_price = self.gas_price.is_some() && self.max_fee_per_gas.is_none();
        let malformed = |sentence| Err(ApiError::new(ErrorCode::Malformed, sentence));
        match parse_hex_field(self.r#type.as_ref(), "type")? {
            _ if self.nonce == Some(U64::MAX) => malformed("no account can use this nonce"),
            None | Some(4) if has_authorizations && self.to.is_some() => Ok(EthereumKind::SetCode),
            _ if has_authorizations => {
                malformed("a transaction with authorizations has type 4 and a recipient")
            }
            None if !has_one_price => Ok(EthereumKind::DynamicFee),
            None | Some(0) if !has_access_list => Ok(EthereumKind::Legacy),
            None | Some(0 | 1) => Ok(EthereumKind::AccessList),
            Some(2) => Ok(EthereumKind::DynamicFee),
            Some(3) => Err(decoding_error(EthereumError::Blobs)),
            Some(_) => malformed("the type must be 0, 1, 2, or 4 with an authorizationList"),
        }
    }

    /// Converts the request into a simulated call. As in geth, a call without a gas price sees a base fee of
    /// 0, unless it overrides the base fee.
    ///
    /// # Errors
    /// Fails in the same cases as [`Self::into_call_request`].
    pub(super) fn into_simulation(
        mut self,
        at: Option<BlockReference>,
        mut overrides: Option<Overrides>,
    ) -> Result<Simulation, ApiError> {
        let authorizations = self.authorization_list.take().unwrap_or_default();
        let call = self.into_call_request()?;
        if call.max_fee == 0 {
            overrides.get_or_insert_default().block.base_fee.get_or_insert(U256::ZERO);
        }
        Ok(Simulation { call, at, overrides, authorizations, ..Simulation::default() })
    }

    /// Converts the request into a simulated call at the block `at`.
    ///
    /// # Errors
    /// Fails if the chain id is wrong, or in the same cases as [`Self::into_call_request`].
    pub(super) fn into_simulation_at(
        self,
        at: Reference,
        overrides: Option<Overrides>,
        backend: &dyn Backend,
    ) -> Result<Simulation, ApiError> {
        self.check_chain(backend.chain().id)?;
        Ok(Simulation {
            is_behind_others: true,
            ..self.into_simulation(at.resolve_unless_pending(backend), overrides)?
        })
    }

    /// Converts the request into a `CallRequest`. `0x0` and `0x` count as unset, because some libraries fill
    /// in every field.
    ///
    /// # Errors
    /// Fails if the request has blobs, which the ledger does not support, or conflicting fee fields.
    fn into_call_request(self) -> Result<CallRequest, ApiError> {
        let of_blobs = [
            ("blobVersionedHashes", &self.blob_versioned_hashes),
            ("blobs", &self.blobs),
            ("commitments", &self.commitments),
            ("proofs", &self.proofs),
        ];
        let listed = of_blobs.iter().find(|(_, list)| list.as_ref().is_some_and(|list| !list.is_empty()));
        let priced = self.max_fee_per_blob_gas.filter(|fee| !fee.is_zero()).map(|_| "maxFeePerBlobGas");
        if let Some(name) = listed.map(|(name, _)| *name).or(priced) {
            let refusal = decoding_error(EthereumError::Blobs);
            return Err(ApiError { message: format!("{}; leave out {name}", refusal.message), ..refusal });
        }
        let is_set = |price: &U128| !price.is_zero();
        let mut others = self.max_fee_per_gas.into_iter().chain(self.max_priority_fee_per_gas).filter(is_set);
        if self.gas_price.filter(is_set).is_some_and(|price| others.any(|other| other != price)) {
            let sentence = "both gasPrice and (maxFeePerGas or maxPriorityFeePerGas) specified";
            return Err(ApiError::new(ErrorCode::Malformed, sentence));
        }
        let fee = |fee: Option<U128>| fee.map(|fee| fee.to::<u128>());
        let price = fee(self.gas_price);
        let max_fee = fee(self.max_fee_per_gas).filter(|fee| *fee > 0).or(price).unwrap_or_default();
        // A call without a fee cap is simulated free of charge. Its tip would exceed the cap of 0.
        let max_tip =
            if max_fee == 0 { 0 } else { fee(self.max_priority_fee_per_gas).or(price).unwrap_or_default() };
        let access = |access: Access| AccessView { address: access.address, slots: access.storage_keys };
        Ok(CallRequest {
            from: self.from,
            to: self.to,
            data: self.input.filter(|input| !input.is_empty()).or(self.data).unwrap_or_default(),
            value: self.value.unwrap_or_default(),
            gas_limit: self.gas.map(|gas| gas.to()).filter(|gas| *gas > 0),
            max_fee,
            max_tip,
            nonce: self.nonce.map(|nonce| nonce.to()),
            access_list: self.access_list.unwrap_or_default().into_iter().map(access).collect(),
        })
    }
}

fn ensure_same_chain_id(theirs: u64, ours: u64) -> Result<(), ApiError> {
    let refusal = with_geth_wording(ApiError::from(&TransactionError::WrongChain { theirs, ours }));
    if theirs == ours {
        Ok(())
    } else {
        Err(ApiError { message: format!("{} (chainId)", refusal.message), ..refusal })
    }
}

/// Parses an optional request field, such as `chainId`, as a hex number. The field is parsed only when
/// needed, so that `eth_call` can tolerate an invalid value that `eth_sendTransaction` rejects.
fn parse_hex_field(member: Option<&Value>, name: &str) -> Result<Option<u64>, ApiError> {
    let number = member.map(|value| U64::deserialize(value).map(|number| number.to())).transpose();
    number.map_err(|_| ApiError::new(ErrorCode::Malformed, format!("{name} must be a number in hex")))
}

/// The filter object of `eth_getLogs`, which selects logs by block range, contract and topics.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Filter {
    from_block: Option<Reference>,
    to_block: Option<Reference>,
    block_hash: Option<B256>,
    address: Option<OneOrMany<Address>>,
    /// The allowed values of each topic. `null` matches any value, even within a list of values.
    topics: Option<Vec<OneOrMany<Option<B256>>>>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(untagged)]
enum OneOrMany<T> {
    One(T),
    Many(Vec<T>),
}

impl<T> OneOrMany<T> {
    fn into_list(self) -> Vec<T> {
        match self {
            Self::One(one) => vec![one],
            Self::Many(many) => many,
        }
    }
}

/// A validated log filter with its block range.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Search {
    /// The contract addresses and topics that logs must match.
    pub(super) events: LogsFilter,
    /// The first block of the range. For a `blockHash` filter, `from` and `to` are the same block.
    pub(super) from: Reference,
    pub(super) to: Reference,
}

impl Filter {
    /// Validates the filter.
    ///
    /// # Errors
    /// Fails if the filter has more than `most` addresses or values for one topic, or an invalid block range.
    pub(super) fn into_search(self, most: usize) -> Result<Search, ApiError> {
        let values = |topic: OneOrMany<Option<B256>>| {
            topic.into_list().into_iter().collect::<Option<_>>().unwrap_or_default()
        };
        let events = LogsFilter {
            addresses: self.address.map_or_default(OneOrMany::into_list),
            topics: self.topics.into_iter().flatten().map(values).collect(),
        };
        check_filter_limits(&events, most)?;
        let (from, to) = match (self.block_hash, self.from_block, self.to_block) {
            (Some(hash), None, None) => {
                let block = Reference::Block(BlockReference::Hash(BlockHash(hash)));
                (block, block)
            }
            (None, from, to) => (from.unwrap_or_default(), to.unwrap_or_default()),
            _ => {
                return Err(ApiError::new(
                    ErrorCode::Malformed,
                    "blockHash cannot be combined with fromBlock or toBlock",
                ));
            }
        };
        match explicit_height(from).zip(explicit_height(to)) {
            Some((from, to)) if from > to => Err(reversed_range_error(from, to)),
            _ => Ok(Search { events, from, to }),
        }
    }
}

impl Search {
    /// Returns the block's hash if the filter selects a single block by hash.
    pub(super) fn block_hash(&self) -> Option<BlockHash> {
        match self.from {
            Reference::Block(BlockReference::Hash(hash)) if self.to == self.from => Some(hash),
            _ => None,
        }
    }

    /// Returns true if a new block is within the filter's range. Tags such as `latest` do not bound the
    /// range, because they move with the chain.
    pub(super) fn covers(&self, height: Height, hash: BlockHash) -> bool {
        explicit_height(self.from).is_none_or(|from| from <= height)
            && explicit_height(self.to).is_none_or(|to| height <= to)
            && self.block_hash().is_none_or(|block| block == hash)
            && self.to != Reference::Earliest
    }
}

fn explicit_height(end: Reference) -> Option<Height> {
    if let Reference::Block(BlockReference::Height(height)) = end { Some(height) } else { None }
}

/// Returns the error for a block range whose start is above its end.
pub(super) fn reversed_range_error(from: Height, to: Height) -> ApiError {
    ApiError::new(
        ErrorCode::Malformed,
        format!("invalid block range params: fromBlock {from} is above toBlock {to}"),
    )
    .hint("swap fromBlock and toBlock; either one defaults to the latest block")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_call_object_in_the_format_of_ethereum_tools_is_parsed() {
        let text = r#"{"from": "0x2222222222222222222222222222222222222222", "gasPrice": "0x3b9aca00", "gas": "0x5208",
                       "input": "0x01", "data": "0x01", "value": "0x0", "chainId": "0x7a69", "type": "0x0"}"#;
        let read = |text: &str| serde_json::from_str::<Unsigned>(text).unwrap().into_call_request();
        let request = read(text).unwrap();
        assert_eq!((request.max_fee, request.max_tip), (1_000_000_000, 1_000_000_000));
        assert_eq!((request.gas_limit, request.data), (Some(21_000), Bytes::from(vec![1])));
        assert_eq!(read("{}").unwrap(), CallRequest::default());
        assert_eq!(read(r#"{"authorizationList": []}"#).unwrap(), CallRequest::default());
        assert!(read(r#"{"blobVersionedHashes": ["0x01"]}"#).unwrap_err().message.contains("blob"));
    }

    #[test]
    fn zero_or_empty_call_fields_count_as_unset() {
        let text =
            r#"{"gas": "0x0", "input": "0x", "data": "0x01", "maxFeePerGas": "0x0", "gasPrice": "0x5"}"#;
        let call = serde_json::from_str::<Unsigned>(text).unwrap().into_call_request().unwrap();
        assert_eq!((call.gas_limit, call.data, call.max_fee), (None, Bytes::from(vec![1]), 5));
    }

    #[test]
    fn a_log_filter_accepts_single_or_multiple_addresses_and_topics() {
        let address = Address::repeat_byte(0x22);
        let topic = B256::repeat_byte(7);
        let read = |filter| serde_json::from_value::<Filter>(filter).unwrap().into_search(2);
        let topics = json!([null, topic, [topic, topic], [topic, null]]);
        let search = read(json!({ "address": address, "topics": topics, "fromBlock": "0x5" })).unwrap();
        assert_eq!(search.events.addresses, [address]);
        assert_eq!(search.events.topics, [vec![], vec![topic], vec![topic; 2], vec![]]);
        assert_eq!((explicit_height(search.from), search.to), (Some(Height(5)), Reference::default()));
        for (filter, code) in [
            (json!({ "blockHash": topic, "fromBlock": "0x5" }), ErrorCode::Malformed),
            (json!({ "fromBlock": "0x5", "toBlock": "0x4" }), ErrorCode::Malformed),
            (json!({ "topics": vec![topic; 5] }), ErrorCode::Malformed),
            (json!({ "address": vec![address; 3] }), ErrorCode::LimitExceeded),
        ] {
            assert_eq!(read(filter).unwrap_err().code, code);
        }
        let one = read(json!({ "blockHash": topic })).unwrap();
        assert!(one.covers(Height(9), BlockHash(topic)) && !one.covers(Height(9), BlockHash::default()));
    }
}

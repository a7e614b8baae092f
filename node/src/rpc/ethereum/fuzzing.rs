//! Gives the fuzz targets in `testnet/fuzz` access to the parsers of Ethereum's parameters.

use jsonrpsee::types::Params;
use serde_json::value::RawValue;
use synod_api::types::{ApiError, FeesView};
use synod_types::B256;
use synod_types::ethereum::EthereumRequest;

use super::overrides::overrides;
use super::reference::Reference;
use super::request::{Filter, Unsigned};
use super::typed_data::signing_hash;
use crate::rpc::arguments::{Arguments, Parameter};

const EXPECTED: &[Parameter] = &[Parameter::new("parameter", "valid"); 4];

/// Parses the parameters of `eth_call`: a call, a block, state overrides and block overrides.
#[inline]
pub fn call_parameters(json: &str) -> Result<(), ApiError> {
    let params = Params::new(Some(json));
    let mut arguments = Arguments::parse(&params, EXPECTED)?;
    let call: Unsigned = arguments.required()?;
    arguments.optional::<Reference>()?;
    let overrides = overrides(arguments.optional()?, arguments.optional()?)?;
    arguments.ensure_no_more()?;
    call.into_simulation(None, overrides).map(drop)
}

/// Parses the parameter of `eth_sendTransaction`, and returns the transaction that a node would sign.
#[inline]
pub fn transaction_parameter(
    json: &str,
    chain_id: u64,
    fees: &FeesView,
) -> Result<EthereumRequest, ApiError> {
    let params = Params::new(Some(json));
    Arguments::parse(&params, EXPECTED)?.required::<Unsigned>()?.into_transaction(chain_id, 0, fees)
}

/// Parses the parameter of `eth_getLogs`, which may list up to `limit` values in each place.
#[inline]
pub fn filter_parameter(json: &str, limit: usize) -> Result<(), ApiError> {
    let params = Params::new(Some(json));
    Arguments::parse(&params, EXPECTED)?.required::<Filter>()?.into_search(limit).map(drop)
}

/// Parses EIP-712 typed data, and returns the hash to sign.
#[inline]
pub fn typed_data_hash(json: &RawValue) -> Result<B256, ApiError> {
    signing_hash(json)
}

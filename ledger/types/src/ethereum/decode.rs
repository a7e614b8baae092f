//! Decodes Ethereum transactions strictly, so that each transaction has only one valid encoding.
//!
//! Numbers must have no leading zeros, lengths must be in their shortest form, and nothing may follow the
//! last field. Re-encoding the result must reproduce the input (CRY-4).

use alloy_primitives::{Address, B256, Bytes, U256};
use alloy_rlp::Header;

use super::{Authorization, EthereumError, EthereumKind, EthereumRequest, EthereumSignature};
use crate::mutant;
use crate::number::Gas;
use crate::transaction::AccessListItem;

/// Decodes a raw signed transaction into its unsigned content and its signature.
pub(super) fn decode(raw: &Bytes) -> Result<(EthereumRequest, EthereumSignature), EthereumError> {
    let first = *raw.first().ok_or(malformed("the transaction", "is empty"))?;
    let (kind, list) = match first {
        0xc0.. => (EthereumKind::Legacy, &raw[..]),
        1 => (EthereumKind::AccessList, &raw[1..]),
        2 => (EthereumKind::DynamicFee, &raw[1..]),
        3 => return Err(EthereumError::Blobs),
        4 => (EthereumKind::SetCode, &raw[1..]),
        0 | 0x80..0xc0 => return Err(malformed("the transaction", "begins with no type or list")),
        other => return Err(EthereumError::UnknownType(other)),
    };
    let mut outer = Items { field: "the transaction", rest: list };
    let mut items = outer.list("the transaction")?;
    outer.expect_end()?;
    let (request, signature) = fields(kind, &mut items, raw)?;
    items.expect_end()?;
    if request.encode_signed(&signature) != raw[..] && !mutant!("cry-4-leading-zeros") {
        return Err(malformed("the transaction", "is not in its canonical form"));
    }
    Ok((request, signature))
}

fn fields(
    kind: EthereumKind,
    items: &mut Items<'_>,
    raw: &Bytes,
) -> Result<(EthereumRequest, EthereumSignature), EthereumError> {
    let named_chain = match kind {
        EthereumKind::Legacy => None,
        _ => Some(u64::from_be_bytes(items.number("the chain id")?)),
    };
    let nonce = u64::from_be_bytes(items.number("the nonce")?);
    if nonce == u64::MAX {
        return Err(malformed("the nonce", "is the highest number, which no account can use (EIP-2681)"));
    }
    let first_fee = u128::from_be_bytes(items.number("the fee")?);
    let max_fee = if kind.has_tip() { u128::from_be_bytes(items.number("the fee")?) } else { first_fee };
    let gas_limit = Gas(u64::from_be_bytes(items.number("the gas limit")?));
    let to = match items.string("the recipient")? {
        [] => None,
        to => Some(Address::try_from(to).map_err(|_| malformed("the recipient", "is not an address"))?),
    };
    let value = U256::from_be_bytes::<32>(items.number("the value")?);
    let data = raw.slice_ref(items.string("the data")?);
    let access_list = match kind {
        EthereumKind::Legacy => Vec::new(),
        _ => access_list(&mut items.list("the access list")?)?,
    };
    let authorizations = match kind {
        EthereumKind::SetCode if to.is_none() => {
            return Err(malformed("the recipient", "is missing: type 4 cannot create a contract (EIP-7702)"));
        }
        EthereumKind::SetCode => authorizations(&mut items.list("the authorization list")?)?,
        _ => Vec::new(),
    };
    let v = u64::from_be_bytes(items.number("the signature's v")?);
    let (chain_id, is_odd) = match (named_chain, v) {
        (Some(chain_id), 0 | 1) => (Some(chain_id), v == 1),
        (None, 27 | 28) => (None, v == 28),
        (None, 35..) => (Some((v - 35) / 2), (v - 35) % 2 == 1),
        _ => return Err(malformed("the signature's v", "is not a valid number")),
    };
    let [r, s] = [items.number("the signature's r")?, items.number("the signature's s")?];
    let signature = EthereumSignature::new(B256::new(r), B256::new(s), is_odd);
    let signature =
        signature.ok_or(malformed("the signature", "is out of range, or has the high s (EIP-2)"))?;
    let request = EthereumRequest {
        kind,
        chain_id,
        nonce,
        max_tip: first_fee,
        max_fee,
        gas_limit,
        to,
        value,
        data,
        access_list,
        authorizations,
    };
    Ok((request, signature))
}

fn access_list(items: &mut Items<'_>) -> Result<Vec<AccessListItem>, EthereumError> {
    let mut list = Vec::new();
    while !items.rest.is_empty() {
        let mut item = items.list("the access list")?;
        let address = item.string("the access list")?;
        let address =
            Address::try_from(address).map_err(|_| malformed("the access list", "has a wrong address"))?;
        let mut keys = item.list("the access list")?;
        let mut slots = Vec::new();
        item.expect_end()?;
        while !keys.rest.is_empty() {
            let slot = keys.string("the access list")?;
            slots.push(B256::try_from(slot).map_err(|_| malformed("the access list", "has a wrong slot"))?);
        }
        list.push(AccessListItem { address, slots });
    }
    Ok(list)
}

fn authorizations(items: &mut Items<'_>) -> Result<Vec<Authorization>, EthereumError> {
    let mut list = Vec::new();
    while !items.rest.is_empty() {
        let mut item = items.list("an authorization")?;
        list.push(Authorization {
            chain_id: U256::from_be_bytes::<32>(item.number("an authorization's chain id")?),
            address: Address::try_from(item.string("an authorization's address")?)
                .map_err(|_| malformed("an authorization", "has a wrong address"))?,
            nonce: u64::from_be_bytes(item.number("an authorization's nonce")?),
            y_parity: u8::from_be_bytes(item.number("an authorization's y parity")?),
            r: U256::from_be_bytes::<32>(item.number("an authorization's r")?),
            s: U256::from_be_bytes::<32>(item.number("an authorization's s")?),
        });
        item.expect_end()?;
    }
    if list.is_empty() { Err(malformed("the authorization list", "is empty (EIP-7702)")) } else { Ok(list) }
}

/// A cursor over the remaining items of an RLP list.
struct Items<'a> {
    field: &'static str,
    rest: &'a [u8],
}

impl<'a> Items<'a> {
    fn string(&mut self, field: &'static str) -> Result<&'a [u8], EthereumError> {
        self.take(field, false)
    }

    fn list(&mut self, field: &'static str) -> Result<Items<'a>, EthereumError> {
        Ok(Items { field, rest: self.take(field, true)? })
    }

    fn take(&mut self, field: &'static str, is_list: bool) -> Result<&'a [u8], EthereumError> {
        Header::decode_bytes(&mut self.rest, is_list).map_err(|error| match error {
            alloy_rlp::Error::InputTooShort => malformed(field, "is missing or cut off"),
            alloy_rlp::Error::UnexpectedList => malformed(field, "is a list"),
            alloy_rlp::Error::UnexpectedString => malformed(field, "is not a list"),
            _ => malformed(field, "has a malformed length"),
        })
    }

    /// Reads an RLP integer, and returns it as `N` big-endian bytes.
    fn number<const N: usize>(&mut self, field: &'static str) -> Result<[u8; N], EthereumError> {
        let digits = self.string(field)?;
        if digits.first() == Some(&0) && !mutant!("cry-4-leading-zeros") {
            return Err(malformed(field, "has leading zeros"));
        }
        let zeros = N.checked_sub(digits.len()).ok_or(malformed(field, "is too large"))?;
        let mut number = [0; N];
        number[zeros..].copy_from_slice(digits);
        Ok(number)
    }

    fn expect_end(&self) -> Result<(), EthereumError> {
        self.rest.is_empty().ok_or_else(|| malformed(self.field, "has too many fields"))
    }
}

fn malformed(field: &'static str, problem: &'static str) -> EthereumError {
    EthereumError::Malformed { field, problem }
}

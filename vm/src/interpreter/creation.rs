//! Implements `CREATE`, `CREATE2` and `SELFDESTRUCT`.

use super::data::expand_for_range;
use super::environment::address;
use crate::frame::{Frame, Input, Scope, Source};
use crate::gas;
use crate::halt::Halt;
use crate::tracer::{CallKind, Tracer};
use alloy_primitives::{Address, B256, U256, keccak256};

/// The parameters of a contract creation whose gas has been charged, and that is ready to run.
pub(crate) struct CreateRequest {
    pub(crate) kind: CallKind,
    pub(crate) address: Address,
    pub(crate) value: U256,
    /// Gas for the init code, already taken from the creator.
    pub(crate) gas: u64,
    /// The location of the init code, in the creator's memory or in the transaction's data.
    pub(crate) init_code: Input,
}

/// The result of preparing a creation: the creator's remaining gas and the creation request.
type Prepared = Result<(u64, CreateRequest), Halt>;

/// Prepares a `CREATE`, whose operands are value, offset and length. The new address is derived from the
/// creator and its nonce.
#[inline(never)]
pub(super) fn create<T>(
    scope: &mut Scope<'_, '_, T>,
    frame: &Frame,
    gas: u64,
    operands: [U256; 3],
) -> Prepared {
    let [value, offset, len] = operands;
    let (gas, init_code) = charge_init_code(scope, gas, &offset, &len)?;
    let address = create_address(&frame.address, scope.journal.account(frame.account).nonce);
    Ok(forward_gas(gas, CreateRequest { kind: CallKind::Create, address, value, gas: 0, init_code }))
}

/// Prepares a `CREATE2` (EIP-1014), whose operands are value, offset, length and salt. The new address is
/// derived from the creator, the salt and the init code's hash, and the hashing costs gas.
#[inline(never)]
pub(super) fn create2<T>(
    scope: &mut Scope<'_, '_, T>,
    frame: &Frame,
    gas: u64,
    operands: [U256; 4],
) -> Prepared {
    let [value, offset, len, salt] = operands;
    let (gas, init_code) = charge_init_code(scope, gas, &offset, &len)?;
    let gas = gas::charge(gas, gas::per_word(init_code.len, gas::KECCAK_WORD))?;
    let hash = keccak256(scope.memory.absolute_slice(init_code.start, init_code.len));
    let address = frame.address.create2(B256::from(salt), hash);
    Ok(forward_gas(gas, CreateRequest { kind: CallKind::Create2, address, value, gas: 0, init_code }))
}

/// Returns the address of the contract that `creator` creates at `nonce`, derived from the hash of their RLP
/// list (Yellow Paper, section 7).
pub fn create_address(creator: &Address, nonce: u64) -> Address {
    let bytes = nonce.to_be_bytes();
    let nonce = &bytes[nonce.leading_zeros() as usize / 8..];
    let mut list = Vec::with_capacity(31);
    list.push(0x80 + 20);
    list.extend_from_slice(creator.as_slice());
    match nonce {
        [small @ 1..=0x7f] => list.push(*small),
        _ => {
            list.push(0x80 + nonce.len() as u8);
            list.extend_from_slice(nonce);
        }
    }
    list.insert(0, 0xc0 + list.len() as u8);
    Address::from_word(keccak256(list))
}

/// Charges the gas for a contract creation's init code: memory expansion, plus a cost per 32-byte word. Also
/// checks the init code's length limit (EIP-3860).
fn charge_init_code<T>(
    scope: &mut Scope<'_, '_, T>,
    gas: u64,
    offset: &U256,
    len: &U256,
) -> Result<(u64, Input), Halt> {
    let (gas, offset, len) = expand_for_range(scope.memory, gas, offset, len)?;
    let limit = scope.journal.fork().init_code_limit(scope.environment.block.code_bytes);
    if len > limit && !synod_types::mutant!("evm-init-code-limit-off") {
        return Err(Halt::InitCodeTooLong);
    }
    let gas = gas::charge(gas, gas::per_word(len, gas::INIT_CODE_WORD))?;
    Ok((gas, Input { source: Source::CallerMemory, start: scope.memory.base() + offset, len }))
}

/// Moves all but one 64th of the creator's gas into `request` (EIP-150).
fn forward_gas(gas: u64, mut request: CreateRequest) -> (u64, CreateRequest) {
    request.gas = gas::forwardable(gas);
    (gas - request.gas, request)
}

/// Implements `SELFDESTRUCT` (EVM-10). This function charges for a cold or new beneficiary, and the journal
/// applies the rules of EIP-6780.
#[inline(never)]
pub(super) fn self_destruct<T: Tracer>(
    scope: &mut Scope<'_, '_, T>,
    frame: &Frame,
    gas: u64,
    beneficiary: &U256,
) -> Result<u64, Halt> {
    let beneficiary = address(beneficiary);
    let (to, was_cold) = scope.journal.access(&beneficiary);
    let mut gas = if was_cold { gas::charge(gas, gas::COLD_ACCOUNT_WHOLE)? } else { gas };
    let balance = scope.journal.account(frame.account).balance;
    if !balance.is_zero() && scope.journal.account(to).is_empty() {
        gas = gas::charge(gas, gas::NEW_ACCOUNT)?;
    }
    scope.tracer.self_destruct(&frame.address, &beneficiary, &balance);
    scope.journal.self_destruct(frame.account, to);
    Ok(gas)
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloy_primitives::address;

    /// Checks address derivation against the known mainnet addresses of one sender's first contracts.
    #[test]
    fn created_addresses_come_from_sender_and_nonce() {
        let sender = address!("6ac7ea33f8831ea9dcc53393aaa88b25a785dbf0");
        let expected = [
            address!("cd234a471b72ba2f1ccf0a70fcaba648a5eecd8d"),
            address!("343c43a37d37dff08ae8c4a11544c718abb4fcf8"),
            address!("f778b86fa74e846c4f0a1fbd1335fe81c00a0c91"),
            address!("fffd933a0bc612844eaf0c6fe3e5b8e9b6c1d19c"),
        ];
        for (nonce, address) in expected.into_iter().enumerate() {
            assert_eq!(create_address(&sender, nonce as u64), address);
        }
    }
}

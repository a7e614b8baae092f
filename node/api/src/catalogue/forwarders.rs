//! Recognises the code of contracts that forward their calls: clones, Safe's proxy and EIP-7702 accounts.

use alloy_primitives::{Address, hex};

const CALLDATALOAD: u8 = 0x35;
const CALLDATACOPY: u8 = 0x37;
const SLOAD: u8 = 0x54;
const GAS: u8 = 0x5a;
const PUSH0: u8 = 0x5f;
const PUSH32: u8 = 0x7f;
const DELEGATECALL: u8 = 0xf4;

/// The number of bytes within which a clone makes its delegate call. Solady's clone with arguments needs 87.
const CLONE_BYTES: usize = 128;
/// The maximum length of Safe's proxy, which has under 200 bytes in the released builds.
const SAFE_PROXY_BYTES: usize = 1024;
/// The selector of `masterCopy()`, and the form that solc's optimiser pushes and then shifts by one more bit.
const MASTER_COPY: [[u8; 4]; 2] = [hex!("a619486e"), hex!("530ca437")];

#[derive(Clone, Copy)]
struct Instruction<'a> {
    opcode: u8,
    operand: &'a [u8],
}

/// Returns the contract to which an EIP-7702 account delegates.
pub(super) fn delegation_target(code: &[u8]) -> Option<Address> {
    Address::try_from(code.strip_prefix(&hex!("ef0100"))?).ok()
}

/// Returns the target of a clone: code that copies its input and passes it to a constant address, without looking
/// at the input or the storage. This rule covers EIP-1167, ERC-7511, and the variants of Solady and Vyper, with or
/// without constant arguments.
pub(super) fn clone_target(code: &[u8]) -> Option<Address> {
    let start: Vec<_> = instructions(&code[..code.len().min(CLONE_BYTES)]).collect();
    let call = start.iter().position(|instruction| instruction.opcode == DELEGATECALL)?;
    let [preparation @ .., target, Instruction { opcode: GAS, .. }] = &start[..call] else { return None };
    let uses = |opcode| preparation.iter().any(|instruction| instruction.opcode == opcode);
    // EIP-1167 allows a shorter push for an address with leading zeros.
    let is_address = (1..=Address::len_bytes()).contains(&target.operand.len());
    if !is_address || !uses(CALLDATACOPY) || uses(CALLDATALOAD) || uses(SLOAD) {
        return None;
    }
    Some(Address::left_padding_from(target.operand))
}

/// Returns true for Safe's proxy, which keeps its implementation in slot 0 and itself serves `masterCopy()`.
pub(super) fn is_safe_proxy(code: &[u8]) -> bool {
    let pushes_selector = |instruction: Instruction<'_>| {
        MASTER_COPY.iter().any(|selector| instruction.operand.starts_with(selector))
    };
    code.len() <= SAFE_PROXY_BYTES && has_delegate_call(code) && instructions(code).any(pushes_selector)
}

/// Returns true if the code has a `DELEGATECALL` instruction.
pub(super) fn has_delegate_call(code: &[u8]) -> bool {
    instructions(without_metadata(code)).any(|instruction| instruction.opcode == DELEGATECALL)
}

/// Removes the CBOR map that solc appends with its length, because the hash in it would pass for instructions.
fn without_metadata(code: &[u8]) -> &[u8] {
    let Some((rest, length)) = code.split_last_chunk() else { return code };
    match rest.len().checked_sub(usize::from(u16::from_be_bytes(*length))) {
        Some(start) if matches!(rest.get(start), Some(0xa1..=0xa5)) => &rest[..start],
        _ => code,
    }
}

fn instructions(mut code: &[u8]) -> impl Iterator<Item = Instruction<'_>> {
    std::iter::from_fn(move || {
        let (&opcode, rest) = code.split_first()?;
        let operand_bytes = if (PUSH0..=PUSH32).contains(&opcode) { opcode - PUSH0 } else { 0 };
        let (operand, rest) = rest.split_at_checked(usize::from(operand_bytes))?;
        code = rest;
        Some(Instruction { opcode, operand })
    })
}

//! Reads ERC-20 `Transfer` events. The payer's wallet and the payee's check of a proof both use this rule.

use alloy_primitives::b256;
use serde::Serialize;
use synod_api::types::{LogView, text};
use synod_types::{Address, B256, U256};

/// The signature hash (first topic) of the event `Transfer(address,address,uint256)`.
pub const TRANSFER: B256 = b256!("ddf252ad1be2c89b69c2b068fc378daa952ba7f163c4a11628f55a4df523b3ef");

/// The selectors of ERC-20's `transfer` and `transferFrom`, with the position of the recipient among their arguments.
const TRANSFER_FUNCTIONS: [([u8; 4], usize); 2] =
    [([0xa9, 0x05, 0x9c, 0xbb], 0), ([0x23, 0xb8, 0x72, 0xdd], 1)];

/// An ERC-20 `Transfer` event with a non-zero amount. Any contract can emit one, so always check `token`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct TokenTransfer {
    /// The contract that emitted the event.
    #[serde(with = "text::checksummed")]
    pub token: Address,
    /// The account that the tokens left.
    #[serde(with = "text::checksummed")]
    pub from: Address,
    /// The account that received the tokens.
    #[serde(with = "text::checksummed")]
    pub to: Address,
    /// The amount in the token's smallest unit.
    #[serde(with = "text")]
    pub amount: U256,
}

/// Returns the recipient argument if `data` calls `transfer` or `transferFrom`. Trailing call data is ignored, as
/// token contracts also ignore it.
pub fn recipient_in_call(data: &[u8]) -> Option<Address> {
    TRANSFER_FUNCTIONS.iter().find_map(|(selector, position)| {
        let arguments = data.strip_prefix(selector)?;
        Some(Address::from_slice(&arguments.as_chunks::<32>().0.get(*position)?[12..]))
    })
}

/// Returns the token transfers among a transaction's logs.
pub fn transfers_in(logs: &[LogView]) -> Vec<TokenTransfer> {
    let decode = |log: &LogView| {
        let [TRANSFER, from, to] = log.topics[..] else { return None };
        let amount = U256::from_be_slice(log.data.get(..32)?);
        Some(TokenTransfer {
            token: log.address,
            from: Address::from_word(from),
            to: Address::from_word(to),
            amount,
        })
    };
    logs.iter().filter_map(decode).filter(|transfer| !transfer.amount.is_zero()).collect()
}

/// Returns the net amount of `token` that `account` received. Outgoing transfers are subtracted, because some tokens
/// charge the recipient a fee.
pub fn net_received(transfers: &[TokenTransfer], token: Address, account: Address) -> U256 {
    let mut incoming = U256::ZERO;
    let mut outgoing = U256::ZERO;
    for transfer in transfers.iter().filter(|transfer| transfer.token == token) {
        if transfer.to == account {
            incoming = incoming.saturating_add(transfer.amount);
        }
        if transfer.from == account {
            outgoing = outgoing.saturating_add(transfer.amount);
        }
    }
    incoming.saturating_sub(outgoing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fee_is_subtracted_whether_its_event_comes_first_or_last() {
        let [token, payer, shop] = [1, 2, 3].map(Address::repeat_byte);
        let payment = TokenTransfer { token, from: payer, to: shop, amount: U256::from(10) };
        let fee = TokenTransfer { token, from: shop, to: token, amount: U256::from(1) };
        for transfers in [[payment.clone(), fee.clone()], [fee, payment]] {
            assert_eq!(net_received(&transfers, token, shop), U256::from(9));
            assert_eq!(net_received(&transfers, payer, shop), U256::ZERO);
        }
    }
}

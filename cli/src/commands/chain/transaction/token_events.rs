//! Summarises the transfers and approvals of ERC-20, ERC-721 and ERC-1155 tokens in a transaction.

use std::collections::BTreeSet;
use std::fmt;

use alloy_dyn_abi::DynSolType;
use alloy_primitives::b256;
use synod_api::types::LogView;
use synod_types::address::format_address;
use synod_types::{Address, B256, U256};
use synod_wallet::home::Home;
use synod_wallet::names::Names;
use synod_wallet::tokens::effect::TRANSFER;
use synod_wallet::tokens::{Token, known_decimals};

use crate::client::Node;
use crate::output::{count, row};

/// The first topic of `Approval(address,address,uint256)`.
const APPROVAL: B256 = b256!("8c5be1e5ebec7d5bd14f71427d1e84f3dd0314c0f7b2291e5b200ac8c7c3b925");
/// The first topic of `ApprovalForAll(address,address,bool)`, which ERC-721 and ERC-1155 tokens emit.
const APPROVAL_FOR_ALL: B256 = b256!("17307eab39ab6107e8899845ad3d59bd9653f200f220920489ca2b5937696c31");
/// The first topics of ERC-1155's `TransferSingle` and `TransferBatch`.
const TRANSFER_SINGLE: B256 = b256!("c3d58168c5ae7397731d063d5bbf3d657854427343f4c083240f7aacaa2d0f62");
const TRANSFER_BATCH: B256 = b256!("4a39dc06d4c0dbc64b70af90fd698a233a518aa5d07e595d983b8c0526c8f7fb");
/// Token allowances of at least 2^255 are displayed as "unlimited". Testing for `U256::MAX` would not be
/// enough, because some tokens reduce even that allowance when it is spent.
const UNLIMITED: U256 = U256::from_limbs([0, 0, 0, 1 << 63]);
/// The maximum number of token transfers printed for a transaction. The same limit applies separately to
/// the summary's other lists.
pub(super) const MAX_SHOWN: usize = 20;

/// A transaction's token events, with the symbols and decimals of their tokens.
#[derive(Debug)]
pub(super) struct TokenEvents {
    transfers: Vec<TokenEvent>,
    approvals: Vec<TokenEvent>,
    tokens: Vec<Token>,
}

/// A decoded token `Transfer` or `Approval` event. For an approval, `from` is the owner and `to` is the
/// spender.
#[derive(Debug)]
struct TokenEvent {
    token: Address,
    from: Address,
    to: Address,
    quantity: Quantity,
}

#[derive(Debug)]
enum Quantity {
    Amount(U256),
    Unlimited,
    Nft(U256),
    Erc1155 { id: U256, amount: U256 },
}

impl TokenEvents {
    pub(super) fn of(logs: &[LogView], node: &Node, names: &Names, home: &Home) -> Self {
        let with_topic = |topics: &[B256]| -> Vec<TokenEvent> {
            logs.iter()
                .filter(|log| log.topics.first().is_some_and(|topic| topics.contains(topic)))
                .flat_map(TokenEvent::all_in)
                .collect()
        };
        let transfers = with_topic(&[TRANSFER, TRANSFER_SINGLE, TRANSFER_BATCH]);
        let approvals = with_topic(&[APPROVAL, APPROVAL_FOR_ALL]);
        let shown = transfers.iter().take(MAX_SHOWN).chain(approvals.iter().take(MAX_SHOWN));
        let addresses: BTreeSet<Address> = shown.map(|event| event.token).collect();
        // Amounts stay in the smallest unit if the node does not respond, or contradicts the wallet's stored decimals.
        let mut tokens = Token::query_unpinned(node, names, &Vec::from_iter(addresses)).unwrap_or_default();
        tokens.retain(|token| {
            token.has_decimals
                && known_decimals(home, token.contract.address).is_none_or(|known| known == token.decimals)
        });
        Self { transfers, approvals, tokens }
    }

    fn format_quantity(&self, event: &TokenEvent) -> String {
        let address = format_address(&event.token);
        let token = self.tokens.iter().find(|token| token.contract.address == event.token);
        match (&event.quantity, token) {
            (Quantity::Amount(amount), Some(token)) => token.format_amount(*amount),
            (Quantity::Amount(amount), None) => format!("{amount} of the smallest unit of token {address}"),
            (Quantity::Unlimited, Some(token)) if token.contract.name.is_some() => {
                token.with_unit("unlimited")
            }
            (Quantity::Unlimited, _) => format!("an unlimited amount of token {address}"),
            (Quantity::Erc1155 { id, amount }, _) => format!("{amount} × token #{id} of {address}"),
            (Quantity::Nft(id), _) => format!("NFT #{id} of {address}"),
        }
    }
}

/// Returns true if the summary describes this log as a transfer or an approval.
pub(super) fn is_token_event(log: &LogView) -> bool {
    !TokenEvent::all_in(log).is_empty()
}

impl TokenEvent {
    fn all_in(log: &LogView) -> Vec<Self> {
        Self::decode_erc1155(log).unwrap_or_else(|| Self::decode(log).into_iter().collect())
    }

    fn decode_erc1155(log: &LogView) -> Option<Vec<Self>> {
        let [topic, _operator, from, to] = log.topics[..] else { return None };
        let column = match topic {
            TRANSFER_SINGLE => DynSolType::Uint(256),
            TRANSFER_BATCH => DynSolType::Array(Box::new(DynSolType::Uint(256))),
            _ => return None,
        };
        let columns = DynSolType::Tuple(vec![column; 2]).abi_decode_params(&log.data).ok()?;
        let [ids, amounts] = columns.as_tuple()? else { return None };
        let [ids, amounts] =
            [ids, amounts].map(|column| column.as_array().unwrap_or(std::slice::from_ref(column)));
        if ids.len() != amounts.len() {
            return None;
        }
        let transfers = ids.iter().zip(amounts).map(|(id, amount)| {
            let quantity = Quantity::Erc1155 { id: id.as_uint()?.0, amount: amount.as_uint()?.0 };
            Some(Self {
                token: log.address,
                from: Address::from_word(from),
                to: Address::from_word(to),
                quantity,
            })
        });
        transfers.collect()
    }

    fn decode(log: &LogView) -> Option<Self> {
        let amount = B256::try_from(&log.data[..]).ok().map(|word| U256::from_be_bytes(word.0));
        let quantity = match log.topics[..] {
            [TRANSFER, _, _, id] => Quantity::Nft(U256::from_be_bytes(id.0)),
            // Many NFTs clear the approval on every transfer, by approving the zero address.
            [APPROVAL, _, spender, id] if !spender.is_zero() => Quantity::Nft(U256::from_be_bytes(id.0)),
            [APPROVAL_FOR_ALL, _, _] if !amount?.is_zero() => Quantity::Unlimited,
            [APPROVAL, _, _] if amount? >= UNLIMITED => Quantity::Unlimited,
            [TRANSFER | APPROVAL, _, _] => Quantity::Amount(amount?),
            _ => return None,
        };
        let from = Address::from_word(log.topics[1]);
        let to = Address::from_word(log.topics[2]);
        Some(Self { token: log.address, from, to, quantity })
    }
}

impl fmt::Display for TokenEvents {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for transfer in self.transfers.iter().take(MAX_SHOWN) {
            let from = format_address(&transfer.from);
            let to = format_address(&transfer.to);
            row!(formatter, "  transfer {}", self.format_quantity(transfer))?;
            if transfer.from.is_zero() {
                row!(formatter, "           minted to {to}")?;
            } else if transfer.to.is_zero() {
                row!(formatter, "           burnt from {from}")?;
            } else {
                row!(formatter, "           from {from} to {to}")?;
            }
        }
        write_omitted(formatter, self.transfers.len(), "more transfer")?;
        for approval in self.approvals.iter().take(MAX_SHOWN) {
            let owner = format_address(&approval.from);
            let spender = format_address(&approval.to);
            row!(formatter, "  approval {}", self.format_quantity(approval))?;
            row!(formatter, "           owner {owner}, spender {spender}")?;
        }
        write_omitted(formatter, self.approvals.len(), "more approval")
    }
}

pub(super) fn write_omitted(formatter: &mut fmt::Formatter<'_>, total: usize, noun: &str) -> fmt::Result {
    if total <= MAX_SHOWN {
        return Ok(());
    }
    row!(formatter, "           and {}; --json lists all", count((total - MAX_SHOWN) as u64, noun))
}

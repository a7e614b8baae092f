//! Refuses the recipients at which funds would certainly be lost, and warns about those at which they probably would.
//!
//! People often compare only the first and last digits of an address. In address poisoning, a thief creates
//! an address that matches a real recipient in those digits, and plants it in the account's history. Any
//! token contract can emit a fake transfer event, so only transactions that the account signed establish a
//! known recipient.
//!
//! A recipient is a lookalike if its first and last four digits equal those of an earlier recipient. Earlier
//! recipients come from the lists that the account has paid, and from the newest 2,000 entries of its
//! history.

use std::collections::{BTreeSet, HashSet};

use synod_api::recipient::UnsafeRecipient;
use synod_api::types::{HistoryKind, HistoryKinds};
use synod_client::failure::{Failure, Outcome};
use synod_client::node::{CallError, Node};
use synod_client::token_transfer::recipient_in_call;
use synod_types::Address;
use synod_types::address::format_address;

use super::record::Call;
use super::store::Store;
use crate::session::pages::{PAGE, Pages};

/// The sizes of the successive pages of account history that are searched for earlier recipients. The first
/// page is small, because most recipients appear in the newest entries.
const SEARCHED: [u32; 3] = [50, PAGE - 50, PAGE];

/// The selectors of ERC-20's `approve`, and of the common extension `increaseAllowance`.
const APPROVALS: [[u8; 4]; 2] = [[0x09, 0x5e, 0xa7, 0xb3], [0x39, 0x50, 0x93, 0x51]];

/// Fails if anybody, or nobody, could spend what `to` receives.
///
/// Never apply this check to a payment that is already signed. That payment may still execute, so the wallet must
/// be able to finish it and to report its outcome.
pub fn require_safe_recipient(to: Address, is_testnet: bool) -> Outcome<()> {
    match UnsafeRecipient::of(to, is_testnet) {
        Some(reason) => Err(Failure::usage(reason.code(), reason.to_string())),
        None => Ok(()),
    }
}

/// Applies [`require_safe_recipient`] to the accounts to which `call` sends coins or tokens, or which it allows
/// to take tokens.
pub fn require_safe_call(call: &Call, is_testnet: bool) -> Outcome<()> {
    let Some(called) = call.to else { return Ok(()) };
    if !call.value.is_zero() {
        require_safe_recipient(called, is_testnet)?;
    }
    let recipient = recipient_in_call(&call.data).or_else(|| approved_spender(&call.data));
    recipient.map_or(Ok(()), |to| require_safe_recipient(to, is_testnet))
}

/// Returns the account to which `data` grants an allowance. Revoking one, with a zero amount or with ERC-721's zero
/// address, must remain possible.
fn approved_spender(data: &[u8]) -> Option<Address> {
    let arguments = APPROVALS.iter().find_map(|selector| data.strip_prefix(selector))?;
    let spender = Address::from_slice(arguments.get(12..32)?);
    let is_revocation = spender.is_zero() || arguments.get(32..64)?.iter().all(|byte| *byte == 0);
    (!is_revocation).then_some(spender)
}

/// The addresses that an account has paid before. They are sorted by their first and last four hex digits, so
/// that lookalike addresses can be found.
#[derive(Debug, Default)]
pub struct Recipients(BTreeSet<([u8; 4], Address)>);

impl Recipients {
    /// Collects the addresses that `sender` has paid before, from its recorded payment lists and its recent
    /// history on the chain. The search stops early once all `wanted` addresses are found.
    ///
    /// # Errors
    /// Fails if the node cannot be reached.
    pub fn collect(node: &Node, sender: Address, store: &mut Store, wanted: &[Address]) -> Outcome<Self> {
        let mut known = Self(store.recipients_including_lookalikes(wanted)?.map(lookalike_key).collect());
        let mut pages = Pages::new(node, sender, HistoryKinds::All, None);
        let mut items = Vec::new();
        for size in SEARCHED {
            if wanted.iter().all(|to| known.0.contains(&lookalike_key(*to))) {
                break;
            }
            let page = match pages.next(size) {
                // A node that is too busy for the history may still take the payment.
                Err(CallError::Refused(_) | CallError::Silent(_)) => None,
                page => page?,
            };
            let Some(page) = page else { break };
            items.extend(page.items.into_iter().filter(|item| item.sender == Some(sender)));
            let signed: HashSet<_> = items
                .iter()
                .filter(|item| item.kind == HistoryKind::Transaction)
                .map(|item| item.id)
                .collect();
            let paid = items.iter().filter(|item| !item.value.is_zero() && signed.contains(&item.id));
            known.0.extend(paid.filter_map(|item| item.to).map(lookalike_key));
        }
        Ok(known)
    }

    /// Returns a warning if the recipient `to` is probably a mistake: the zero address, the token's own
    /// contract, or a lookalike of an address that was paid before.
    pub fn warning(&self, token: Option<Address>, to: Address) -> Option<String> {
        if to.is_zero() {
            return Some("the recipient is the zero address, where money is lost".to_owned());
        }
        if token == Some(to) {
            return Some(
                "the recipient is the token's own contract, where tokens are usually lost".to_owned(),
            );
        }
        let (ends, _) = Some(lookalike_key(to)).filter(|key| !self.0.contains(key))?;
        let (_, paid) = self.0.range((ends, Address::ZERO)..).next().filter(|(other, _)| *other == ends)?;
        let to = format_address(&to);
        let paid = format_address(paid);
        Some(format!("{to} only looks like {paid}, which this account has paid before: compare every digit"))
    }
}

fn lookalike_key(address: Address) -> ([u8; 4], Address) {
    ([address[0], address[1], address[18], address[19]], address)
}

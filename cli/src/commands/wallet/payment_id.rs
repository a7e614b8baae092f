//! Parses the id of a payment, which the user may shorten to a unique prefix.

use std::collections::BTreeSet;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::TransactionId;
use synod_wallet::UnresolvedPayment;
use synod_wallet::names::trim_pasted;
use synod_wallet::payments::store::Store;

use crate::context::{Context, Session};
use crate::paying::hints::LIST_UNRESOLVED;
use crate::wallet::values::parse_id;

/// The fewest hex digits of a prefix. With fewer, a typing error could select another payment.
const SHORTEST_PREFIX: usize = 4;

/// A payment's id, as the user has typed it.
#[derive(Debug, Clone)]
pub(super) enum PaymentId {
    Whole(TransactionId),
    /// `0x` and the first digits, in lower case.
    Prefix(String),
}

impl PaymentId {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let text = trim_pasted(text).to_ascii_lowercase();
        let digits = text.strip_prefix("0x").unwrap_or(&text);
        if !(SHORTEST_PREFIX..=64).contains(&digits.len())
            || !digits.bytes().all(|byte| byte.is_ascii_hexdigit())
        {
            return Err(format!(
                "a payment's id must be 0x followed by 64 hex digits, or by at least the first {SHORTEST_PREFIX}"
            ));
        }
        let text = format!("0x{digits}");
        Ok(parse_id(&text).map_or(Self::Prefix(text), Self::Whole))
    }

    /// Returns the whole id. A prefix is looked up among the listed payments, and then among the recent ones.
    pub(super) fn resolve_full_id(&self, context: &Context, session: &Session) -> Outcome<TransactionId> {
        let prefix = match self {
            Self::Whole(id) => return Ok(*id),
            Self::Prefix(prefix) => prefix,
        };
        let wallet = context.wallet_directory()?;
        let fits = |id: &TransactionId| id.to_string().starts_with(prefix);
        let mut listed = BTreeSet::new();
        let mut recent = BTreeSet::new();
        for sender in Store::accounts(&wallet, &session.network)? {
            let mut store = Store::read(&wallet, &session.network, sender)?;
            listed.extend(store.unresolved_payments()?.into_iter().flat_map(listed_ids).filter(fits));
            recent.extend(store.recent_ids()?.filter(fits));
        }
        let failure = match Vec::from_iter(if listed.is_empty() { recent } else { listed })[..] {
            [id] => return Ok(id),
            [] => Failure::failed(
                codes::UNKNOWN_TRANSACTION,
                format!("no payment has an id that begins with {prefix}"),
            ),
            _ => Failure::usage(
                codes::USAGE,
                format!("several payments have ids that begin with {prefix}; type more digits"),
            ),
        };
        Err(failure.hint(LIST_UNRESOLVED))
    }
}

/// Returns every id that `wallet payments` shows for a payment.
fn listed_ids(payment: UnresolvedPayment) -> impl Iterator<Item = TransactionId> {
    let equal = payment.equal.into_iter().map(|transaction| transaction.id);
    equal.chain(payment.other).chain([payment.id])
}

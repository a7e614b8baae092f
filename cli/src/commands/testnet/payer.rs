//! The accounts that every test network funds, as commands pay from them.

use synod_api::types::AccountView;
use synod_testnet::accounts::dev_accounts;
use synod_types::rules::Who;

use crate::client::Settle;
use crate::context::Session;
use crate::failure::{Exit, Failure, Outcome};

/// The number of an account that may send and `fits`, of `dev0` to `dev9` in the order of `numbers`.
///
/// # Errors
/// When this is no test network, or no account fits.
pub(super) fn payer(
    session: &Session,
    numbers: impl Iterator<Item = u8>,
    fits: impl Fn(&AccountView) -> bool,
) -> Outcome<u8> {
    if !session.network.testnet {
        let message = format!("{} is no test network, so it has no funded accounts", session.network.title());
        return Err(Failure::failed("no_testnet", message).hint("make one: synod testnet up"));
    }
    let accounts = dev_accounts();
    let mut unlisted = None;
    for number in numbers {
        let Some((_, address)) = accounts.get(usize::from(number)) else { continue };
        if !fits(&session.node.account(*address).settle()?) {
            continue;
        }
        // A node of an earlier release has no rules, and lets everybody send.
        match session.node.rules(Some(*address), None) {
            Ok(rules) if rules.settings.senders == Who::Listed && rules.accounts.is_empty() => {
                unlisted.get_or_insert(number)
            }
            _ => return Ok(number),
        };
    }
    if let Some(number) = unlisted {
        let message = "only listed accounts may send here, and none of dev0 to dev9 that could pay is listed";
        return Err(Failure::new(Exit::Refused, "not_permitted", message)
            .hint(format!("list one: synod validator allow account dev{number}")));
    }
    Err(Failure::new(
        Exit::Refused,
        "insufficient_funds",
        "none of the accounts dev0 to dev9 has enough money",
    )
    .hint("`synod wallet balance dev0` shows what one has; `synod testnet reset` makes a new network"))
}

//! Selects the funded dev account from which a test network command pays.

use synod_api::codes;
use synod_api::types::AccountView;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::rules::Who;
use synod_types::test_accounts::dev_accounts;

use crate::context::Session;

/// Selects a funded test account (`dev0` to `dev9`) to pay from, and returns its number. The candidates in
/// `numbers` are tried in order, until one satisfies `fits` and is permitted by the chain's rules to send.
///
/// # Errors
/// Fails if the network is not a test network, or if no account qualifies.
pub(super) fn select_dev_account(
    session: &Session,
    numbers: impl Iterator<Item = u8>,
    fits: impl Fn(&AccountView) -> bool,
) -> Outcome<u8> {
    if !session.network.testnet {
        let message =
            format!("{} is not a test network, so it has no funded accounts", session.network.title());
        return Err(
            Failure::failed(codes::NO_TESTNET, message).hint("create a test network with `synod testnet up`")
        );
    }
    let accounts = dev_accounts();
    let mut unlisted = None;
    for number in numbers {
        let Some((_, address)) = accounts.get(usize::from(number)) else { continue };
        if !fits(&session.node.account(*address)?) {
            continue;
        }
        let rules = session.node.rules(Some(*address), None)?;
        if rules.settings.senders != Who::Listed || !rules.accounts.is_empty() {
            return Ok(number);
        }
        unlisted.get_or_insert(number);
    }
    if let Some(number) = unlisted {
        let message = "only listed accounts may send here, and none of dev0 to dev9 that could pay is listed";
        return Err(Failure::new(Exit::Refused, codes::NOT_PERMITTED, message)
            .hint(format!("list one: synod validator allow account dev{number}")));
    }
    Err(Failure::new(
        Exit::Refused,
        codes::INSUFFICIENT_FUNDS,
        "none of the accounts dev0 to dev9 has enough money",
    )
    .hint(
        "check a balance with `synod wallet balance dev0`, and fund that account; `synod testnet reset` \
         refills the accounts, but deletes the chain",
    ))
}

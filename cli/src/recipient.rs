//! Defines `--allow-unsafe-recipient`, without which no command sends money to a public test account or to the zero
//! address outside test networks. `--force`, `--yes` and `--json` do not imply this flag, because scripts pass them
//! for other reasons.

use clap::Args;
use synod_client::failure::{Failure, Outcome};
use synod_types::Address;
use synod_wallet::payments::recipients::{require_safe_call, require_safe_recipient};
use synod_wallet::payments::record::Call;

// The flag of the commands that choose who receives money.
#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct RecipientFlag {
    /// Allow payments or rewards to the zero address, or to a test account whose key is public
    #[arg(long)]
    pub(crate) allow_unsafe_recipient: bool,
}

impl RecipientFlag {
    /// Fails if `to` is an unsafe recipient, and the flag was not given.
    pub(crate) fn check(self, to: Address, is_testnet: bool) -> Outcome<()> {
        if self.allow_unsafe_recipient {
            return Ok(());
        }
        require_safe_recipient(to, is_testnet).map_err(with_flag_hint)
    }

    /// Fails if `call` sends coins or tokens to an unsafe recipient, and the flag was not given.
    pub(crate) fn check_call(self, call: &Call, is_testnet: bool) -> Outcome<()> {
        if self.allow_unsafe_recipient {
            return Ok(());
        }
        require_safe_call(call, is_testnet).map_err(with_flag_hint)
    }
}

fn with_flag_hint(failure: Failure) -> Failure {
    failure.hint("correct the address; if you mean to give the money up, add --allow-unsafe-recipient")
}

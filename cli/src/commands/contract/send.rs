//! `synod contract send` calls a contract function in a transaction.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::Outcome;
use synod_types::U256;
use synod_wallet::contracts::interface::{Call, format_functions};
use synod_wallet::names::Account;
use synod_wallet::tokens::Token;

use super::transact::{Effects, Transact, TransactOptions};
use super::{ContractSession, Target};
use crate::context::Context;
use crate::paying::payment::Paid;
use crate::recipient::RecipientFlag;

/// The signatures of the ERC-20 functions whose last argument is a token amount.
const TOKEN_FUNCTIONS: [&str; 3] =
    ["transfer(address,uint256)", "approve(address,uint256)", "transferFrom(address,address,uint256)"];

/// Send a transaction that calls a contract function
///
/// The call is simulated first. If it would fail, the command prints the revert reason and sends nothing.
/// Otherwise the wallet signs the transaction, records it on disk, submits it and waits, like `synod wallet
/// send`.
///
/// Repeating a command that timed out or was interrupted resumes the original transaction instead of sending
/// a second one.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod contract send TOKEN transfer bob 12e18 --from alice\n  synod contract send WALLET propose bob 1.5syn 0x --from alice\n  synod contract send WALLET --value 5 --from alice\n  synod contract send TOKEN 'transfer(address,uint256)' bob 1 --from alice --wait final"
)]
pub(crate) struct SendCommand {
    #[command(flatten)]
    target: Target,
    /// Function name or signature, or raw call data (0x…); omit for a plain transfer
    function: Option<String>,
    /// Function arguments, such as alice, 12e18, 1.5syn, 0x…, '[1, 2]' or '(alice, true)'
    #[arg(allow_negative_numbers = true)]
    arguments: Vec<String>,
    #[command(flatten)]
    options: TransactOptions,
    #[command(flatten)]
    recipient_flag: RecipientFlag,
}

/// The output of `synod contract send`.
#[derive(Debug, Serialize)]
struct Sent {
    #[serde(flatten)]
    paid: Paid,
    call: String,
    #[serde(flatten)]
    effects: Effects,
}

impl SendCommand {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let contracts = ContractSession::open(context)?.for_target(&self.target);
        let signer = contracts.session.names.signer(&self.options.from)?;
        let found = self.target.resolve_contract(context, &contracts)?;
        let asked = found.parse_call(self.function.as_deref(), &self.arguments, context, &contracts)?;
        asked.warn_of_ambiguous_numbers(context);
        if let Some(remark) =
            asked.call.as_ref().and_then(|call| self.token_unit_warning(call, &found.account, &contracts))
        {
            context.output.warning(remark);
        }
        asked.require_payable(self.options.value)?;
        if asked.call.as_ref().is_some_and(|call| !call.changes_state()) {
            context.output.warning(format_args!(
                "{} changes nothing, and a transaction does not show its result: use `synod contract \
                 call`, which is immediate and free",
                asked.action
            ));
        }
        let transact = Transact {
            context,
            contracts: &contracts,
            signer: &signer,
            to: Some(&found.account),
            data: &asked.data,
            action: &asked.action,
            abi: found.abi.as_ref(),
            options: &self.options,
            recipient_flag: self.recipient_flag,
        };
        let done = transact.run(|| Ok(()), |_| Ok(()));
        let done = done.map_err(|failure| match &found.abi {
            Some(abi) if self.function.is_none() && failure.code() == codes::WOULD_FAIL => {
                failure.hint(format!(
                    "nothing was sent, because a forced call would lose its fee; to call a function, name it:{}",
                    format_functions(abi)
                ))
            }
            _ => failure,
        })?;
        let verdict = done.require_success();
        done.reporter.report(&Sent { paid: done.paid, call: asked.action.clone(), effects: done.effects })?;
        verdict
    }

    /// Returns a warning if the user probably meant whole tokens. ERC-20 functions take amounts in the
    /// token's smallest unit, so a plain integer that is worth less than one token is suspicious.
    fn token_unit_warning(
        &self,
        call: &Call,
        contract: &Account,
        contracts: &ContractSession,
    ) -> Option<String> {
        let typed = self.arguments.last()?;
        let (amount, _) = call.arguments.last()?.as_uint()?;
        let is_bare = typed.bytes().all(|byte| byte.is_ascii_digit()) && !amount.is_zero();
        if !is_bare || !TOKEN_FUNCTIONS.contains(&call.function.signature().as_str()) {
            return None;
        }
        let token = Token::query(&contracts.session, &[contract.address]).ok()?.pop()??;
        let places = token.decimals;
        let name = contract.name_or_address();
        (amount < U256::from(10).pow(U256::from(places))).then(|| {
            format!(
                "{amount} is in the token's smallest unit, so this is {}; for whole tokens write \
                 {amount}e{places}, or use `synod wallet send --token {name}`",
                token.with_unit(&format!("{amount}e-{places}"))
            )
        })
    }
}

impl fmt::Display for Sent {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.paid)?;
        write!(formatter, "{}", self.effects)
    }
}

//! `synod contract call` simulates a contract call on the node, without sending a transaction.

use std::fmt;

use clap::Args;
use serde::Serialize;
use serde_json::Value;
use synod_api::codes;
use synod_api::types::{CallRequest, CallView, ConsoleOutput};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::amount::parse_amount;
use synod_types::{Bytes, U256};
use synod_wallet::contracts::interface::format_functions;
use synod_wallet::contracts::show;

use super::{ContractSession, EncodedCall, ResolvedContract, Target, proxy};
use crate::console;
use crate::context::Context;
use crate::decoder::Decoder;
use crate::paying::dry_run::{no_code_failure, runs_code};

/// Call a contract function without sending a transaction
///
/// Simulates the call on the latest state and prints the result, and any console.log messages on stderr. The
/// call is free and does not change the chain.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod contract call TOKEN balanceOf alice\n  synod contract call TOKEN transfer bob 12e18 --from alice\n  synod contract call 0x5FbDB2315678afecb367f032d93F642f64180aa3 'decimals() returns (uint8)'\n  synod contract call EXCHANGE quote TOKEN 5e18 --json"
)]
pub(crate) struct CallCommand {
    #[command(flatten)]
    target: Target,
    /// Function name, signature or Solidity declaration, or raw call data (0x…)
    #[arg(required = true)]
    function: Option<String>,
    /// Function arguments, such as alice, 12e18, 1.5syn, 0x…, '[1, 2]' or '(alice, true)'
    #[arg(allow_negative_numbers = true)]
    arguments: Vec<String>,
    /// Account to call from, which the contract sees as msg.sender (name or address)
    #[arg(long, value_name = "ACCOUNT")]
    from: Option<String>,
    /// Amount of SYN to attach to the simulated call, such as 1.5, 1.5syn or 3gwei
    #[arg(long, value_name = "AMOUNT", value_parser = parse_amount, default_value = "0")]
    value: U256,
}

/// The output of `synod contract call`.
#[derive(Debug, Serialize)]
struct CallReport {
    call: String,
    /// The decoded return values, as an object if they are named and otherwise as a list. `null` for raw call
    /// data.
    values: Option<Value>,
    output: Bytes,
    gas_used: u64,
    height: u64,
    #[serde(flatten)]
    console: ConsoleOutput,
    #[serde(skip)]
    texts: Vec<String>,
}

impl CallCommand {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let contracts = ContractSession::open_read_only(context)?.for_target(&self.target);
        let found = self.target.resolve_contract(context, &contracts)?;
        let from = self.from.as_deref().map(|from| contracts.session.names.account(from)).transpose()?;
        let Some(function) = &self.function else {
            let name = found.account.name_or_address();
            let failure = match found.require_abi() {
                Ok(abi) => Failure::usage(codes::USAGE, format!("specify which function of {name} to call"))
                    .hint(format!("its functions:{}", format_functions(abi))),
                Err(failure) => failure,
            };
            return Err(proxy::add_proxy_hint(failure, &found, None, context, &contracts));
        };
        let asked = found.parse_call(Some(function), &self.arguments, context, &contracts)?;
        asked.warn_of_ambiguous_numbers(context);
        asked.require_payable(self.value)?;
        let request = CallRequest {
            from: from.map(|from| from.address),
            to: Some(found.account.address),
            value: self.value,
            data: asked.data.clone(),
            ..CallRequest::default()
        };
        let view = contracts.session.node.call_contract(&request)?;
        console::print_simulated(&context.output, &view.console, !view.succeeded);
        if !view.succeeded {
            return Err(reverted_call_failure(&view, &found, contracts.decoder(context, None)));
        }
        if view.output.is_empty() {
            require_code(&found, &contracts)?;
        }
        if asked.call.as_ref().is_some_and(synod_wallet::contracts::interface::Call::changes_state) {
            context
                .output
                .note("nothing was sent; this is the result that `synod contract send` would have now");
        }
        context.output.result(&CallReport::new(&asked, view, &contracts)?);
        Ok(())
    }
}

fn reverted_call_failure(view: &CallView, found: &ResolvedContract, decoder: Decoder<'_>) -> Failure {
    let stopped = view.reason.as_deref();
    let reason = decoder.with_abis(&found.abi).decode_failure_reason(
        &view.output,
        stopped,
        Some(&found.account.address.into()),
    );
    let details = serde_json::json!({
        "reason": reason,
        "output": view.output,
        "console_logs": view.console.console_logs,
        "console_truncated": view.console.console_truncated,
    });
    Failure::new(Exit::Refused, codes::CALL_FAILED, format!("the contract reverted the call: {reason}"))
        .details(details)
}

/// Fails if the called account has no code. Every call to such an account succeeds with empty output.
fn require_code(found: &ResolvedContract, contracts: &ContractSession) -> Outcome<()> {
    if runs_code(&contracts.session, found.account.address)? {
        Ok(())
    } else {
        Err(no_code_failure(&contracts.session, &found.account, &contracts.book))
    }
}

impl CallReport {
    fn new(asked: &EncodedCall, view: CallView, contracts: &ContractSession) -> Outcome<Self> {
        let mut texts = vec![view.output.to_string()];
        let mut values = None;
        if let Some(call) = &asked.call {
            let returned = call.decode_output(&view.output)?;
            let outputs = &call.function.outputs;
            texts = show::format_named_values(outputs, &returned, &contracts.directory());
            values = Some(show::to_json_by_name(outputs, &returned));
        }
        Ok(Self {
            call: asked.action.clone(),
            values,
            gas_used: view.gas_used,
            height: view.height.0,
            output: view.output,
            console: view.console,
            texts,
        })
    }
}

impl fmt::Display for CallReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.texts.is_empty() {
            formatter.write_str("✓ the call would succeed; it returns nothing")
        } else {
            formatter.write_str(&self.texts.join("\n"))
        }
    }
}

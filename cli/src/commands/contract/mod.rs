//! The `synod contract` commands deploy and call contracts, and show their events and traces.

mod add;
mod call;
mod deploy;
mod events;
mod import;
mod list;
mod proxy;
mod remove;
mod send;
mod trace;
mod transact;

use std::path::Path;

use alloy_json_abi::JsonAbi;
use clap::{Args, Subcommand};
use synod_api::catalogue::{CodeLayer, ContractView};
use synod_api::codes;
use synod_api::types::BlockReference;
use synod_client::failure::{Failure, Outcome};
use synod_types::{Address, Bytes, Height};
use synod_wallet::contracts::artifact::Artifact;
use synod_wallet::contracts::declaration::Declaration;
use synod_wallet::contracts::interface::Call;
use synod_wallet::names::Account;
use synod_wallet::names::book::Book;
use synod_wallet::names::directory::Directory;

use crate::context::{Context, Session};
use crate::decoder::{Decoder, own_catalogue};
use crate::output::escape_line;

/// The subcommands of `synod contract`.
#[derive(Debug, Subcommand)]
#[command(
    after_help = "Examples:\n  synod contract deploy vm/contracts/out/Token.json --args Gold GLD 1000000 --from alice\n  synod contract call TOKEN balanceOf alice\n  synod contract send TOKEN transfer bob 12e18 --from alice\n  synod contract events TOKEN --from-block 10 --follow"
)]
pub(crate) enum Contract {
    Deploy(deploy::Deploy),
    Call(call::CallCommand),
    Send(send::SendCommand),
    Events(events::Events),
    Trace(trace::Trace),
    List(list::List),
    Add(add::Add),
    Import(import::Import),
    Remove(remove::Remove),
}

impl Contract {
    /// Runs the selected `synod contract` subcommand.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        match self {
            Self::Deploy(command) => command.run(context),
            Self::Call(command) => command.run(context),
            Self::Send(command) => command.run(context),
            Self::Events(command) => command.run(context),
            Self::Trace(command) => context.read_with_node_fallback(|context| command.run(context)),
            Self::List(command) => command.run(context),
            Self::Add(command) => command.run(context),
            Self::Import(command) => command.run(context),
            Self::Remove(command) => command.run(context),
        }
    }
}

/// A connection to a node, together with the wallet's address book of contracts on that network.
struct ContractSession {
    session: Session,
    book: Book,
}

impl ContractSession {
    /// Opens a session for a command that pays, or changes the address book.
    fn open(context: &Context) -> Outcome<Self> {
        context.lock_wallet_records()?;
        Self::open_read_only(context)
    }

    /// Opens a session that does not keep a test network from saving or restoring the wallet's records.
    fn open_read_only(context: &Context) -> Outcome<Self> {
        let session = context.read_only_session()?;
        let book = Book::open(&context.home()?, &session.network)?;
        Ok(Self { session, book })
    }

    /// Makes the output refer to the `target` contract by the name that the user typed.
    fn for_target(mut self, target: &Target) -> Self {
        self.book.prefer(&target.contract);
        self
    }

    fn directory(&self) -> Directory<'_> {
        Directory { names: &self.session.names, book: &self.book }
    }

    fn decoder<'a>(&'a self, context: &'a Context, height: Option<Height>) -> Decoder<'a> {
        Decoder::new(context, &self.session.node, self.directory(), height)
    }

    /// Looks a contract up in the user's own catalogue. The node's catalogue must never be used here, because the
    /// result encodes calls: with a false ABI, the user would sign something other than what they typed.
    fn identify(&self, context: &Context, address: Address) -> ContractView {
        let catalogue = own_catalogue(context);
        if catalogue.contracts().is_empty() {
            return ContractView::default();
        }
        self.session.node.identify_contract(&catalogue, address, BlockReference::Latest).unwrap_or_default()
    }
}

/// The command-line arguments that select a contract and its ABI.
#[derive(Debug, Args)]
struct Target {
    /// Name or address of the contract
    contract: String,
    /// Compiler artifact with the contract's ABI, if the wallet has not saved it
    #[arg(long, value_name = "ARTIFACT")]
    abi: Option<String>,
}

/// A contract resolved from the command line: its address, and its ABI if known.
struct ResolvedContract {
    account: Account,
    abi: Option<JsonAbi>,
    /// The part of `abi` that the user named or saved for this address. The rest comes from the catalogue.
    chosen_abi: Option<JsonAbi>,
    /// The description of the matches in the user's catalogue.
    code_match: Option<String>,
}

impl Target {
    fn resolve_contract(&self, context: &Context, contracts: &ContractSession) -> Outcome<ResolvedContract> {
        let (address, entry) = contracts.directory().contract(&self.contract)?;
        let account = Account { name: entry.map(|entry| entry.name.clone()), address };
        if let Some(artifact) = &self.abi {
            let abi = Some(load_abi(artifact)?);
            return Ok(ResolvedContract { account, chosen_abi: abi.clone(), abi, code_match: None });
        }
        let mut abi = entry.and_then(|entry| entry.abi.clone());
        let chosen_abi = abi.clone();
        let contract = contracts.identify(context, address);
        for matched in contract.layers.iter().filter_map(CodeLayer::agreed_abi) {
            add_missing_names(abi.get_or_insert_default(), matched);
        }
        Ok(ResolvedContract { account, abi, chosen_abi, code_match: contract.describe() })
    }
}

/// Adds the functions and events whose names `abi` lacks. A new overload could change the meaning of a command.
fn add_missing_names(abi: &mut JsonAbi, other: &JsonAbi) {
    for (name, functions) in &other.functions {
        abi.functions.entry(name.clone()).or_insert_with(|| functions.clone());
    }
    for (name, events) in &other.events {
        abi.events.entry(name.clone()).or_insert_with(|| events.clone());
    }
}

impl ResolvedContract {
    /// Returns the contract's ABI, or an error that explains how to supply it.
    fn require_abi(&self) -> Outcome<&JsonAbi> {
        self.abi.as_ref().ok_or_else(|| {
            let message = format!("the interface of {} is not known to this wallet", self.account.name_or_address());
            let hint = "pass the interface with --abi ARTIFACT, or save it: synod contract add NAME ADDRESS ARTIFACT";
            match &self.code_match {
                Some(ambiguous) => Failure::usage(codes::NO_INTERFACE, format!("{message}; its code is {}", escape_line(ambiguous))).hint(hint),
                None => Failure::usage(codes::NO_INTERFACE, message)
                    .hint(format!("`synod contract import FOLDER` reads a Foundry or Hardhat build; otherwise {hint}")),
            }
        })
    }

    /// Parses a call from the command line: a function with arguments, raw call data, or nothing for a plain
    /// transfer.
    fn parse_call(
        &self,
        function: Option<&str>,
        words: &[String],
        context: &Context,
        contracts: &ContractSession,
    ) -> Outcome<EncodedCall> {
        let Some(function) = function else { return Ok(EncodedCall::plain(Bytes::new(), "a plain payment")) };
        if function.starts_with("0x") {
            let data = alloy_primitives::hex::decode(function).map_err(|_| {
                Failure::usage(codes::BAD_DATA, format!("{function} is not call data"))
                    .hint("pass a function name, or 0x followed by pairs of hex digits")
            })?;
            return match words {
                [] => Ok(EncodedCall::plain(data.into(), "a call with raw data")),
                _ => Err(Failure::usage(
                    codes::ARGUMENT_COUNT,
                    "raw call data already contains the arguments; remove the extra arguments",
                )),
            };
        }
        // Unless the user has chosen an ABI, a full declaration on the command line is enough to encode the call.
        // The ABI of a proxy lacks the functions that it forwards.
        let written =
            Declaration::parse(function).and_then(|declared| declared.function()).filter(|written| {
                let is_forwarded = |abi: &JsonAbi| {
                    abi.function(&written.name).is_none() && proxy::may_be_unrecognised_proxy(self, contracts)
                };
                self.chosen_abi.as_ref().is_none_or(is_forwarded)
            });
        let call = match written {
            Some(written) => {
                let name = written.name.clone();
                let functions = vec![written];
                let abi = JsonAbi { functions: [(name.clone(), functions)].into(), ..JsonAbi::default() };
                Call::from_arguments(&abi, &name, words, &contracts.directory())?
            }
            None => self
                .require_abi()
                .and_then(|abi| Call::from_arguments(abi, function, words, &contracts.directory()))
                .map_err(|failure| {
                    proxy::add_proxy_hint(failure, self, Some(function), context, contracts)
                })?,
        };
        let action = call.describe(&contracts.directory());
        Ok(EncodedCall { data: call.data.clone(), action, call: Some(call) })
    }
}

/// A contract call, parsed from the command line and encoded.
struct EncodedCall {
    data: Bytes,
    /// A human-readable description of the call, such as `transfer(bob, 12)`.
    action: String,
    /// The called function and its arguments. `None` for raw call data or a plain transfer.
    call: Option<Call>,
}

impl EncodedCall {
    fn plain(data: Bytes, action: &str) -> Self {
        Self { data, action: action.to_owned(), call: None }
    }

    /// Warns about ambiguous numeric arguments, which may have been parsed differently from what the user
    /// meant.
    fn warn_of_ambiguous_numbers(&self, context: &Context) {
        self.call.iter().flat_map(|call| &call.doubts).for_each(|doubt| context.output.warning(doubt));
    }

    /// Fails if `value` is non-zero and the function is not payable.
    fn require_payable(&self, value: synod_types::U256) -> Outcome<()> {
        match &self.call {
            Some(call) if !value.is_zero() => call.require_payable(),
            _ => Ok(()),
        }
    }
}

/// Loads the ABI from a compiler artifact.
fn load_abi(artifact: &str) -> Outcome<JsonAbi> {
    let name = Path::new(artifact).display();
    Artifact::load(artifact)?.abi.ok_or_else(|| {
        Failure::usage(codes::NO_INTERFACE, format!("{name} is bytecode without an interface"))
            .hint("pass a JSON artifact from the compiler")
    })
}

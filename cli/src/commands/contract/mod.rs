//! `synod contract`: deploys contracts, calls them, and shows their events and traces.

mod add;
mod call;
mod deploy;
mod events;
mod line;
mod list;
mod remove;
mod send;
mod trace;
mod transact;

use std::path::Path;

use alloy_json_abi::JsonAbi;
use clap::{Args, Subcommand};
use synod_types::Bytes;

use crate::context::{Context, Session};
use crate::contract::artifact::Artifact;
use crate::contract::declaration::Declaration;
use crate::contract::interface::Call;
use crate::failure::{Failure, Outcome};
use crate::wallet::names::Account;
use crate::wallet::names::book::Book;
use crate::wallet::names::directory::Directory;

/// The commands for contracts.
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
    Remove(remove::Remove),
}

impl Contract {
    /// Runs the command.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        match self {
            Self::Deploy(command) => command.run(context),
            Self::Call(command) => command.run(context),
            Self::Send(command) => command.run(context),
            Self::Events(command) => command.run(context),
            Self::Trace(command) => command.run(context),
            Self::List(command) => command.run(context),
            Self::Add(command) => command.run(context),
            Self::Remove(command) => command.run(context),
        }
    }
}

/// A node of the wallet's network, and the address book of contracts there.
struct ContractSession {
    session: Session,
    book: Book,
}

impl ContractSession {
    fn open(context: &Context) -> Outcome<Self> {
        let session = context.session()?;
        let book = Book::open(&context.home()?, &session.network)?;
        Ok(Self { session, book })
    }

    /// The same for a command about one contract, which then appears under the name that the user typed.
    fn about(context: &Context, target: &Target) -> Outcome<Self> {
        let mut contracts = Self::open(context)?;
        contracts.book.prefer(&target.contract);
        Ok(contracts)
    }

    fn directory(&self) -> Directory<'_> {
        Directory { names: &self.session.names, book: &self.book }
    }
}

/// The contract of a command, and its interface.
#[derive(Debug, Args)]
struct Target {
    /// The contract's name or address
    contract: String,
    /// An artifact with the contract's interface, if this wallet does not have it
    #[arg(long, value_name = "ARTIFACT")]
    abi: Option<String>,
}

/// A contract that was found.
struct Found {
    account: Account,
    abi: Option<JsonAbi>,
}

impl Target {
    fn find(&self, contracts: &ContractSession) -> Outcome<Found> {
        let (address, entry) = contracts.directory().contract(&self.contract)?;
        let name = entry.map(|entry| entry.name.clone());
        let abi = match &self.abi {
            Some(artifact) => Some(interface_of(artifact)?),
            None => entry.and_then(|entry| entry.abi.clone()),
        };
        Ok(Found { account: Account { name, address }, abi })
    }
}

impl Found {
    /// The interface, for a command that needs it.
    fn interface(&self) -> Outcome<&JsonAbi> {
        self.abi.as_ref().ok_or_else(|| {
            let message = format!("the interface of {} is not known", self.account.short());
            Failure::usage("no_interface", message)
                .hint("give it with --abi ARTIFACT, or store it: synod contract add NAME ADDRESS ARTIFACT")
        })
    }

    /// Reads the call that the user typed: a function and its arguments, raw call data, or nothing for a payment.
    fn asked(&self, function: Option<&str>, words: &[String], contracts: &ContractSession) -> Outcome<Asked> {
        let Some(function) = function else { return Ok(Asked::plain(Bytes::new(), "a plain payment")) };
        if function.starts_with("0x") {
            let data = alloy_primitives::hex::decode(function).map_err(|_| {
                Failure::usage("bad_data", format!("{function} is not call data"))
                    .hint("give a function's name, or 0x and pairs of hex digits")
            })?;
            return match words {
                [] => Ok(Asked::plain(data.into(), "a call with raw data")),
                _ => Err(Failure::usage(
                    "argument_count",
                    "raw call data already contains the arguments: leave the others out",
                )),
            };
        }
        let written = self.abi.is_none().then(|| Declaration::read(function)?.function()).flatten();
        let call = match written {
            Some(written) => {
                let name = written.name.clone();
                let functions = vec![written];
                let abi = JsonAbi { functions: [(name.clone(), functions)].into(), ..JsonAbi::default() };
                Call::read(&abi, &name, words, &contracts.directory())?
            }
            None => Call::read(self.interface()?, function, words, &contracts.directory())?,
        };
        let action = call.told(&contracts.directory());
        Ok(Asked { data: call.data.clone(), action, call: Some(call) })
    }
}

/// A call of a contract.
struct Asked {
    data: Bytes,
    /// The call as text.
    action: String,
    /// The function and its arguments, if known.
    call: Option<Call>,
}

impl Asked {
    fn plain(data: Bytes, action: &str) -> Self {
        Self { data, action: action.to_owned(), call: None }
    }

    /// Warns about numbers that may be meant otherwise than they are read.
    fn warn(&self, context: &Context) {
        self.call.iter().flat_map(|call| &call.doubts).for_each(|doubt| context.output.warning(doubt));
    }

    /// Refuses money for a function that is not payable.
    fn demand_payable(&self, value: synod_types::U256) -> Outcome<()> {
        match &self.call {
            Some(call) if !value.is_zero() => call.demand_payable(),
            _ => Ok(()),
        }
    }
}

/// The interface in an artifact.
fn interface_of(artifact: &str) -> Outcome<JsonAbi> {
    let name = Path::new(artifact).display();
    Artifact::load(artifact)?.abi.ok_or_else(|| {
        Failure::usage("no_interface", format!("{name} is bytecode without an interface"))
            .hint("give a compiler's JSON artifact")
    })
}

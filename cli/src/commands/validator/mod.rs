//! The `synod validator` commands change the committee and the chain's rules.
//!
//! A quorum of the members signs a change, and any account can then submit it. The block that includes the
//! change ends the epoch. On a test network, all members' keys are on this machine, so one command does
//! everything. On a production network, the members pass the change around as a file: `--out` writes it,
//! `sign` adds a member's approval, and `submit` sends it. [`crate::committee`] implements these steps.
//!
//! - [`key`] generates a member's keys on its own machine.
//! - [`order`] switches the consensus protocol, and [`replace`] replaces a member's key.
//! - [`rejoin`] readmits a member that lost its vote journal.
//! - [`amend`] changes the rules and allowlists, and mints coins.
//! - [`mod@file`] signs and submits change files.
//! - [`state`] and [`balances`] export the state for a new network when the committee has permanently lost
//!   its quorum.

mod amend;
mod balances;
mod file;
mod key;
mod order;
mod rejoin;
mod replace;
mod state;

use clap::{Args, Subcommand};
use synod_client::failure::Outcome;
use synod_types::PublicKey;

use self::rejoin::Rejoin;
use crate::committee::change::{self, CurrentCommittee};
use crate::committee::leaving::LeavingNodes;
use crate::committee::options::ChangeOptions;
use crate::committee::ready;
use crate::context::Context;
use crate::members::parse_key;

/// Change the committee's members, keys and consensus protocol, and the chain's rules and allowlists
#[derive(Debug, Subcommand)]
#[command(
    after_help = "Examples:\n  synod testnet join && synod validator add node4\n  synod validator remove node4\n  synod validator rejoin node3\n  synod validator order zab\n  synod validator set closed=true\n  synod validator add acme --key 3b6a27bc… --out change.json"
)]
pub(crate) enum Validator {
    Add(Add),
    Remove(Remove),
    Rejoin(Rejoin),
    Replace(replace::Replace),
    Order(order::Order),
    Set(amend::Set),
    #[command(subcommand)]
    Allow(amend::Allow),
    #[command(subcommand)]
    Deny(amend::Deny),
    Mint(amend::Mint),
    Sign(file::Sign),
    Submit(file::Submit),
    Key(key::Key),
    State(state::State),
    Balances(balances::Balances),
}

/// Add a member (validator) to the committee
///
/// The new member's node should already be following the chain; see `synod testnet join` or `synod init
/// --genesis`. The node starts voting as soon as it receives the block with this change.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod validator add node4\n  synod validator add acme --key 3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29 --out change.json"
)]
pub(crate) struct Add {
    /// Name of the new member; on a test network, a local node's name also supplies the key
    #[arg(value_parser = crate::settings::parse_new_name)]
    name: String,
    /// Validator public key (64 hex digits), as printed by `synod init --genesis` or `synod validator key`
    #[arg(long, value_name = "KEY", value_parser = parse_key)]
    key: Option<PublicKey>,
    #[command(flatten)]
    options: ChangeOptions,
}

/// Remove a member from the committee
///
/// On a closed network, the same change takes the member's node off the allowlist.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod validator remove node4")]
pub(crate) struct Remove {
    /// Name of the member (3 is short for node3)
    name: String,
    #[command(flatten)]
    leaving: LeavingNodes,
    #[command(flatten)]
    options: ChangeOptions,
}

impl Validator {
    /// Runs the selected `synod validator` subcommand.
    pub(crate) fn run(mut self, context: &Context) -> Outcome<()> {
        if self.resume(context)? {
            return Ok(());
        }
        match self {
            Self::Add(command) => command.run(context),
            Self::Remove(command) => command.run(context),
            Self::Rejoin(command) => command.run(context),
            Self::Replace(command) => command.run(context),
            Self::Order(command) => command.run(context),
            Self::Set(command) => command.run(context),
            Self::Allow(command) => command.run(context),
            Self::Deny(command) => command.run(context),
            Self::Mint(command) => command.run(context),
            Self::Sign(command) => command.run(context),
            Self::Submit(command) => command.run(context),
            Self::Key(command) => command.run(context),
            Self::State(command) => command.run(context),
            Self::Balances(command) => command.run(context),
        }
    }

    /// Resumes the change from an identical earlier command that timed out or was interrupted. Returns true
    /// if there was such a change.
    fn resume(&mut self, context: &Context) -> Outcome<bool> {
        let (request, options) = match self {
            Self::Add(Add { name, key, options }) => {
                let key = key.map_or_default(|key| key.to_string());
                (format!("add {} {key}", change::expand_node_number(name)), options)
            }
            Self::Remove(Remove { name, leaving, options }) => (
                format!("remove {}{}", change::expand_node_number(name), leaving.canonical_argument()),
                options,
            ),
            Self::Rejoin(Rejoin { name, options, .. }) => {
                (format!("rejoin {}", change::expand_node_number(name)), options)
            }
            Self::Order(command) => command.canonical_arguments_and_options(),
            Self::Submit(command) => return command.resume(context),
            _ => return Ok(false),
        };
        Ok(options.out.is_none() && options.submission.resume(context, request)?)
    }
}

impl Add {
    fn run(self, context: &Context) -> Outcome<()> {
        let current = CurrentCommittee::fetch(context)?;
        let key = match self.key {
            Some(key) => key,
            None => change::key_of_node(context, &self.name, "with --key")?,
        };
        let name = change::expand_node_number(&self.name);
        let mut members = current.record.members.clone();
        change::require_unused_key(&members, &key)?;
        members.push(ready::joining_member_entry(context, &current, &name, key)?);
        let change = current.build_change(members)?;
        self.options.sign_and_submit(context, current, change, &format!("add {name}"))
    }
}

impl Remove {
    fn run(self, context: &Context) -> Outcome<()> {
        let current = CurrentCommittee::fetch(context)?;
        let at = current.member_index(&self.name)?;
        let mut members = current.record.members.clone();
        let mut what = format!("remove {}", members.remove(at).name);
        let mut change = current.build_change(members)?;
        self.leaving.deny(context, &current, &mut change, &mut what)?;
        self.options.sign_and_submit(context, current, change, &what)
    }
}

//! The `synod wallet` commands manage keys, show balances and make payments.

mod balance;
mod cancel;
mod contact;
mod export;
mod history;
mod import;
mod label;
mod list;
mod network;
mod new;
mod password;
mod pay;
mod payment_id;
mod payments;
mod reconcile;
mod remove;
mod rename;
mod replace;
mod resolve;
mod resume;
mod runs;
mod salvage;
mod send;
mod sign;
mod source;
mod submit;
mod sweep;

use clap::Subcommand;
use synod_client::failure::Outcome;

use crate::context::Context;

/// The subcommands of `synod wallet`.
#[derive(Debug, Subcommand)]
pub(crate) enum Wallet {
    New(new::New),
    Import(import::Import),
    Export(export::Export),
    List(list::List),
    Password(password::ChangePassword),
    Rename(rename::Rename),
    Remove(remove::Remove),
    #[command(
        subcommand,
        after_help = "Examples:\n  synod wallet contact add landlord 0x305498f8e08BC65DBacb4514475E01AFbE03f575\n  synod wallet contact list"
    )]
    Contact(contact::Contact),
    Label(label::Label),
    Balance(balance::Balance),
    Send(send::Send),
    Pay(pay::Pay),
    Runs(runs::Runs),
    Payments(payments::Payments),
    Resume(resume::Resume),
    Resolve(resolve::Resolve),
    Bump(replace::Bump),
    Cancel(cancel::Cancel),
    Sign(sign::Sign),
    Submit(submit::Submit),
    History(history::History),
    Network(network::PinnedNetwork),
    Reconcile(reconcile::Reconcile),
    Salvage(salvage::Salvage),
}

impl Wallet {
    /// Runs the selected `synod wallet` subcommand.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        match self {
            Self::New(command) => command.run(context),
            Self::Import(command) => command.run(context),
            Self::Export(command) => command.run(context),
            Self::List(command) => command.run(context),
            Self::Password(command) => command.run(context),
            Self::Rename(command) => command.run(context),
            Self::Remove(command) => command.run(context),
            Self::Contact(command) => command.run(context),
            Self::Label(command) => command.run(context),
            Self::Balance(command) => command.run(context),
            Self::Send(command) => command.run(context),
            Self::Pay(command) => command.run(context),
            Self::Runs(command) => command.run(context),
            Self::Payments(command) => command.run(context),
            Self::Resume(command) => command.run(context),
            Self::Reconcile(command) => command.run(context),
            Self::Salvage(command) => command.run(context),
            Self::Resolve(command) => command.run(context),
            Self::Bump(command) => command.run(context),
            Self::Cancel(command) => command.run(context),
            Self::Sign(command) => command.run(context),
            Self::Submit(command) => command.run(context),
            Self::History(command) => command.run(context),
            Self::Network(command) => command.run(context),
        }
    }
}

//! The `synod chain` commands inspect a node's chain, manage archives, and verify proofs offline.

mod audit;
mod block;
mod certificate;
mod connections;
mod diff;
mod evidence;
mod peers;
mod proof;
mod rules;
mod set_aside;
mod status;
mod stored;
mod transaction;
mod validators;
mod verify;
mod watch;

use clap::Subcommand;
use synod_client::failure::Outcome;

use crate::context::Context;

/// The subcommands of `synod chain`.
#[derive(Debug, Subcommand)]
pub(crate) enum Chain {
    Status(status::Status),
    Block(block::Block),
    Tx(transaction::Tx),
    Watch(watch::Watch),
    Proof(proof::Proof),
    Verify(verify::Verify),
    Certificate(certificate::Certificate),
    Validators(validators::Validators),
    Rules(rules::Rules),
    Peers(peers::Peers),
    Evidence(evidence::Evidence),
    Audit(audit::Audit),
    Diff(diff::Diff),
    Check(stored::Check),
    Export(stored::Export),
    Import(stored::Import),
    SetAside(set_aside::SetAside),
}

impl Chain {
    /// Runs the selected `synod chain` subcommand.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        match self {
            Self::Status(command) => command.run(context),
            Self::Block(command) => context.read_with_node_fallback(|context| command.run(context)),
            Self::Tx(command) => context.read_with_node_fallback(|context| command.run(context)),
            Self::Watch(command) => command.run(context),
            Self::Proof(command) => context.read_with_node_fallback(|context| command.run(context)),
            Self::Verify(command) => command.run(context),
            Self::Certificate(command) => context.read_with_node_fallback(|context| command.run(context)),
            Self::Validators(command) => command.run(context),
            Self::Rules(command) => command.run(context),
            Self::Peers(command) => command.run(context),
            Self::Evidence(command) => command.run(context),
            Self::Audit(command) => command.run(context),
            Self::Diff(command) => command.run(context),
            Self::Check(command) => command.run(context),
            Self::Export(command) => command.run(context),
            Self::Import(command) => command.run(context),
            Self::SetAside(command) => command.run(context),
        }
    }
}

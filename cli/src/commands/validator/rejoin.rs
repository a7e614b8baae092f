//! `synod validator rejoin` creates a new vote journal for a member that lost its own, and submits the
//! committee change that readmits the member.

use std::path::{Path, PathBuf};

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_node::driver::{RejoinError, is_lying, prepare_rejoin};
use synod_node::identity::KeyPaths;
use synod_node::lean_genesis;

use crate::committee::change::{self, CurrentCommittee};
use crate::committee::options::ChangeOptions;
use crate::context::Context;
use crate::output::{escape_line, shell_quote};
use crate::ownership::write_and_restore_owner;

/// Readmit a member that lost its vote journal
///
/// A member without its vote journal (votes/) does not know how it voted before, so it follows the chain but
/// may not vote. The same applies to a test network member after `synod testnet attack`.
///
/// This command creates a new vote journal in the member's data directory, under the next incarnation number.
/// It then asks the committee to accept the member's votes, starting with the next epoch.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod validator rejoin node3\n  synod validator rejoin acme --folder /srv/synod --out change.json"
)]
pub(crate) struct Rejoin {
    /// Name of the member (3 is short for node3)
    pub(super) name: String,
    /// Data directory in which to create the vote journal [default on a test network: that of the local node
    /// with this name]
    #[arg(long, value_name = "FOLDER")]
    folder: Option<PathBuf>,
    #[command(flatten)]
    pub(super) options: ChangeOptions,
}

impl Rejoin {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        // Confirm the committee with a quorum. A lagging node could report an old incarnation, whose
        // successor may already have cast votes that the new journal would not contain.
        let current = CurrentCommittee::fetch_confirmed_by_quorum(context)?;
        let at = current.member_index(&self.name)?;
        let mut members = current.record.members.clone();
        let member = &mut members[at];
        let folder = match self.folder {
            Some(folder) => folder,
            None => change::folder_of_node(context, &member.name)
                .map_err(|failure| failure.hint("pass the node's data directory with --folder"))?,
        };
        if is_lying(&folder) {
            let message =
                format!("{} is still running an attack, so it cannot rejoin", escape_line(&member.name));
            return Err(Failure::new(Exit::Refused, codes::STILL_LIES, message).hint(format!(
                "end its attack first: synod testnet stop {name} && synod testnet start {name}",
                name = shell_quote(&member.name)
            )));
        }
        let genesis = current.session.network.genesis_hash;
        if lean_genesis::read(&folder).is_ok_and(|own| own.hash() != genesis) {
            let message =
                format!("{} belongs to another network than the node that was queried", folder.display());
            return Err(Failure::new(Exit::Verification, codes::WRONG_NETWORK, message)
                .hint("check --folder and --rpc"));
        }
        member.incarnation = write_and_restore_owner(&folder, || {
            prepare_rejoin(&folder, member, current.record.epoch, genesis)
                .map_err(|error| rejoin_failure(error, &member.name, &folder))
        })?;
        let what = format!("readmit {} as incarnation {}", escape_line(&member.name), member.incarnation);
        let change = current.build_change(members)?;
        self.options.sign_and_submit(context, current, change, &what)
    }
}

fn rejoin_failure(error: RejoinError, name: &str, folder: &Path) -> Failure {
    let name = shell_quote(name);
    let no_key = || {
        let message =
            format!("the validator.key in {} is missing, or is not the key of {name}", folder.display());
        Failure::new(Exit::Refused, codes::OTHER_KEY, message)
    };
    match error {
        RejoinError::HasMemory => Failure::new(
            Exit::Refused,
            codes::HAS_MEMORY,
            format!("{name} still has its vote journal and takes part, so it cannot rejoin"),
        )
        .hint("a member that has kept its disk needs no rejoin; only if its data directory is a restored copy, stop the \
             node, move votes/ away, and run the command again; the member does not vote until it has rejoined"),
        RejoinError::NoKey(Some(found)) => no_key().hint(format!(
            "that key is in {}: move it to {}, and run the command again",
            found.display(),
            KeyPaths::of_folder(folder).next_replacement_path().display()
        )),
        RejoinError::NoKey(None) => no_key().hint(format!(
            "check --folder, or restore the member's newest validator.key; if that is lost, `synod validator replace \
             {name}` gives the member a new one"
        )),
        RejoinError::Folder(error) => Failure::failed(codes::DAMAGED, format!("{}: {error}", folder.display()))
            .hint("if its votes/ is damaged, move it away and run the command again"),
    }
}

//! Builds a committee change, and signs it with the members' validator keys.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use synod_api::codes;
use synod_api::types::{CommitteeView, RulesView};
use synod_client::check::{Check, Checked, epoch_record, missing_proof_failure};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::password::Password;
use synod_node::identity::{self, KeyPaths};
use synod_types::committee::{ChangeError, CommitteeChange, EpochRecord, Member, SignedChange};
use synod_types::{Address, B256, PublicKey, SecretKey};

use crate::context::{Context, Session};
use crate::members::too_many_members_problem;
use crate::output::{escape_and_quote, escape_line, quote_if_ambiguous};
use crate::wallet::password::PasswordSource;

/// The maximum time to wait for the next validator committee to take over, or for the node to prove the
/// current one.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The polling interval while waiting for a new epoch to start.
const PAUSE: Duration = Duration::from_millis(50);

/// The current committee and its quorum size, with the node session that reported them.
pub(crate) struct CurrentCommittee {
    pub(crate) session: Session,
    pub(crate) record: EpochRecord,
    pub(crate) quorum: usize,
    /// The number of members that the node reaches, if the node is a follower.
    pub(super) reached_by_follower: Option<usize>,
}

/// The hint shown when the password of a validator key is missing. It names `--member-password-file`, because
/// the usual `--password-file` applies only to wallet accounts.
const MEMBERS_PASSWORD: &str = "pass a file with the password of the members' keys in --member-password-file FILE, or in \
     SYNOD_MEMBER_PASSWORD_FILE";

/// The flags that select the validator keys with which a change is approved.
#[derive(Debug, Args)]
pub(crate) struct Approvers {
    /// Approve with the validator.key in this member's data directory; can be repeated [default on a test
    /// network: all members]
    #[arg(long = "member", value_name = "FOLDER")]
    folders: Vec<PathBuf>,
    /// Read the password of the members' keys from this file instead of prompting
    #[arg(long, value_name = "FILE", env = "SYNOD_MEMBER_PASSWORD_FILE")]
    member_password_file: Option<PathBuf>,
}

impl CurrentCommittee {
    /// Queries the node for the current committee. If that committee's epoch is ending, waits briefly for the
    /// next one.
    ///
    /// # Errors
    /// Fails if no node responds, or if the network has no committee.
    pub(crate) fn fetch(context: &Context) -> Outcome<Self> {
        let session = context.session()?;
        let begun = Instant::now();
        loop {
            let view = Self::fetch_verified_view(&session)?;
            if !view.ends || begun.elapsed() > TIMEOUT {
                return Self::of(session, view);
            }
            session.node.pause(PAUSE)?;
        }
    }

    /// Fetches the current committee, and verifies it with the light client. Committee changes are built from
    /// this member list, so without verification a malicious node could get its own validator added.
    fn fetch_verified_view(session: &Session) -> Outcome<CommitteeView> {
        let begun = Instant::now();
        loop {
            let Checked { value, check } = session.node.checked_validators()?;
            match check {
                Check::Unproven(reason) if begun.elapsed() > TIMEOUT => {
                    return Err(missing_proof_failure(&reason));
                }
                Check::Unproven(_) => session.node.pause(PAUSE)?,
                _ => return Ok(value),
            }
        }
    }

    fn of(session: Session, view: CommitteeView) -> Outcome<Self> {
        let record = epoch_record(&view).ok_or_else(|| {
            Failure::failed(
                codes::UNKNOWN_ORDERING,
                format!("this version of synod does not know the ordering {:?}", view.ordering),
            )
        })?;
        let quorum = view.quorum as usize;
        let is_follower = !view.members.iter().any(|member| member.this_node);
        // A node knows whether a member votes only while they are connected.
        let reached = view.members.iter().filter(|member| member.connected || member.votes.is_some()).count();
        Ok(Self { session, record, quorum, reached_by_follower: is_follower.then_some(reached) })
    }

    /// Queries the current committee, and confirms with a quorum that it is up to date. A lagging member
    /// alone could report the committee of a past epoch.
    ///
    /// # Errors
    /// Fails in the same cases as [`CurrentCommittee::fetch`], and if no quorum responds.
    pub(crate) fn fetch_confirmed_by_quorum(context: &Context) -> Outcome<Self> {
        let begun = Instant::now();
        loop {
            let session = context.session()?;
            let known = session.node.read_index()?.height;
            let view = Self::fetch_verified_view(&session)?;
            if view.height >= known && !view.ends {
                return Self::of(session, view);
            }
            if begun.elapsed() > TIMEOUT {
                let message = format!("epoch {} has ended, but the next one has not begun yet", view.epoch);
                return Err(Failure::failed(codes::EPOCH_ENDS, message).hint("try again"));
            }
            std::thread::sleep(PAUSE);
        }
    }

    pub(crate) fn genesis(&self) -> B256 {
        self.session.network.genesis_hash
    }

    /// Returns the rules that apply to the next block. If `only` is set, the account allowlist is filtered to
    /// that address.
    pub(crate) fn rules(&self, only: Option<Address>) -> Outcome<RulesView> {
        Ok(self.session.node.rules(only, None)?)
    }

    /// Returns the index of the member called `name`. `3` is short for `node3`, but is rejected as ambiguous
    /// if a different member has index 3.
    pub(crate) fn member_index(&self, name: &str) -> Outcome<usize> {
        find_member_index(&self.record.members, name)
    }

    /// Builds a committee change that makes `members` the validator set, and keeps the current consensus
    /// protocol. Fails if the members do not form a valid committee.
    pub(crate) fn build_change(&self, members: Vec<Member>) -> Outcome<CommitteeChange> {
        self.build_change_with_ordering(&self.record.ordering, members)
    }

    /// Builds a committee change that makes `members` the validator set, and `ordering` the consensus
    /// protocol. Fails if the members do not form a valid committee for that protocol.
    pub(crate) fn build_change_with_ordering(
        &self,
        ordering: &str,
        members: Vec<Member>,
    ) -> Outcome<CommitteeChange> {
        if let Some(problem) = too_many_members_problem(ordering, members.len()) {
            return Err(Failure::usage(codes::BAD_COMMITTEE, problem));
        }
        let change = CommitteeChange { epoch: self.record.epoch, ordering: ordering.to_owned(), members };
        // Any height works for validation. The real height is known only once a block includes the change.
        change.follow(&self.record, self.record.base).map_err(|error| bad_change_failure(&error))?;
        Ok(change)
    }
}

/// Returns the name of the consensus protocol that `change` selects, without any rule amendments.
pub(crate) fn ordering_of(change: &CommitteeChange) -> String {
    change.terms().map_or_else(|| change.ordering.clone(), |terms| terms.ordering)
}

fn find_member_index(members: &[Member], name: &str) -> Outcome<usize> {
    let called = |name: &str| members.iter().position(|member| member.name == name);
    if let Some(at) = called(name) {
        return Ok(at);
    }
    let meant = called(&expand_node_number(name));
    let shown = name.parse::<usize>().ok().filter(|row| *row < members.len());
    if let Some(row) = shown.filter(|row| meant != Some(*row)) {
        let other = quote_if_ambiguous(&members[row].name);
        let (code, message) = match meant {
            Some(at) => (
                codes::AMBIGUOUS_MEMBER,
                format!(
                    "{name} may mean {} or {other}, which has the number {name}",
                    quote_if_ambiguous(&members[at].name)
                ),
            ),
            None => {
                (codes::NO_SUCH_MEMBER, format!("no member is called {name}; the number belongs to {other}"))
            }
        };
        return Err(Failure::usage(code, message)
            .hint("use the member's full name; `synod chain validators` shows all names"));
    }
    meant.ok_or_else(|| {
        let known: Vec<String> = members.iter().map(|member| quote_if_ambiguous(&member.name)).collect();
        Failure::usage(codes::NO_SUCH_MEMBER, format!("there is no member {}", escape_and_quote(name)))
            .hint(format!("the members are {}", known.join(", ")))
    })
}

/// Fails if `key` already belongs to one of the `members`.
pub(crate) fn require_unused_key(members: &[Member], key: &PublicKey) -> Outcome<()> {
    match members.iter().find(|member| member.key == *key) {
        Some(member) => Err(Failure::usage(
            codes::IS_MEMBER,
            format!("{} is a member already", escape_line(&member.name)),
        )
        .hint("if the member lost its vote journal, readmit it with `synod validator rejoin`")),
        None => Ok(()),
    }
}

pub(crate) fn bad_change_failure(error: &ChangeError) -> Failure {
    Failure::new(Exit::Refused, codes::BAD_CHANGE, error.to_string())
}

/// Expands a number such as `2` to the local node name `node2`. Other names are returned unchanged.
pub(crate) fn expand_node_number(name: &str) -> String {
    let is_number = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_digit());
    if is_number { format!("node{name}") } else { name.to_owned() }
}

/// Returns the data directory of the named node on the local test network.
pub(crate) fn folder_of_node(context: &Context, name: &str) -> Outcome<PathBuf> {
    let folder = context.home()?.testnet().join(expand_node_number(name));
    if folder.is_dir() {
        return Ok(folder);
    }
    Err(Failure::usage(codes::NO_FOLDER, format!("there is no node {name:?} in the local network")))
}

/// Returns the validator public key of the named local node. `otherwise` completes the error hint, and says
/// how to pass a key explicitly.
pub(crate) fn key_of_node(context: &Context, name: &str, otherwise: &str) -> Outcome<PublicKey> {
    let hint = format!("pass the node's validator public key {otherwise}");
    let folder = folder_of_node(context, name).map_err(|failure| failure.hint(&hint))?;
    let key = identity::open_validator(&folder, true, None)
        .map_err(|error| Failure::failed(codes::VALIDATOR_KEY, error.to_string()))?;
    key.map(|key| key.public()).ok_or_else(|| {
        Failure::failed(codes::NO_VALIDATOR_KEY, format!("{} has no validator.key", folder.display()))
            .hint(hint)
    })
}

impl Approvers {
    /// Signs the change with the validator key in each selected data directory. The description `what` is
    /// printed before any password prompt.
    pub(crate) fn approve(
        &self,
        context: &Context,
        current: &CurrentCommittee,
        signed: &mut SignedChange,
        what: &str,
    ) -> Outcome<()> {
        if !self.folders.is_empty() {
            context.output.note(format_args!("signing: {what}"));
        }
        let testnet = current.session.network.testnet;
        let folders = if self.folders.is_empty() && testnet {
            local_validator_directories(context)?
        } else {
            self.folders.clone()
        };
        for folder in folders {
            let failed = |message: String| Failure::failed(codes::VALIDATOR_KEY, message);
            let paths = KeyPaths::of_folder(&folder);
            let files = paths.validator_files().map_err(|error| failed(error.to_string()))?;
            let Some(file) = files.listed_in(&current.record).or(files.iter().next()) else {
                return Err(failed(format!("{} has no validator.key", folder.display())));
            };
            let sealed = paths.needs_password().map_err(|error| failed(error.to_string()))?;
            let password = sealed.then(|| self.password(&file.path)).transpose()?;
            let key: SecretKey =
                file.open(testnet, password.as_ref()).map_err(|error| failed(error.to_string()))?;
            let is_member = signed.approve(&current.record, current.genesis(), &key);
            if !is_member && !self.folders.is_empty() {
                return Err(failed(format!("the key in {} belongs to no member", folder.display())));
            }
        }
        Ok(())
    }

    fn password(&self, key: &Path) -> Outcome<Password> {
        PasswordSource::from_file(self.member_password_file.clone())
            .read_existing(&key.display().to_string(), key)
            .map_err(|failure| failure.hint(MEMBERS_PASSWORD))
    }
}

/// Returns the data directories of the local network's nodes that have a validator key.
fn local_validator_directories(context: &Context) -> Outcome<Vec<PathBuf>> {
    let root = context.home()?.testnet();
    let Ok(entries) = std::fs::read_dir(&root) else { return Ok(Vec::new()) };
    let folders = entries.filter_map(|entry| Some(entry.ok()?.path()));
    let has_key = |folder: &PathBuf| {
        let paths = KeyPaths::of_folder(folder);
        paths.validator().is_file() || paths.replacements().iter().any(|path| path.is_file())
    };
    let mut folders: Vec<PathBuf> = folders.filter(has_key).collect();
    folders.sort();
    Ok(folders)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn committee(names: &[&str]) -> Vec<Member> {
        names.iter().map(|name| Member::new(*name, PublicKey([0; 32]))).collect()
    }

    #[test]
    fn an_unreadable_member_password_file_gets_a_hint_that_names_the_member_password_flag() {
        let missing = Some(PathBuf::from("no/such/file"));
        let approvers = Approvers { folders: Vec::new(), member_password_file: missing };
        let failure = approvers.password(Path::new("paris")).err().unwrap();
        assert!(failure.next_step().unwrap().contains("--member-password-file"), "{failure:?}");
    }

    #[test]
    fn a_number_selects_the_member_named_node_n_and_is_rejected_if_ambiguous() {
        let at = |names: &[&str], name: &str| {
            find_member_index(&committee(names), name).map_err(|failure| failure.code().to_owned())
        };
        let first = ["node0", "node1", "node2", "node3"];
        assert_eq!((at(&first, "3"), at(&first, "node3")), (Ok(3), Ok(3)));
        assert_eq!(at(&first, "4").unwrap_err(), "no_such_member");
        let later = ["node1", "node2", "node3", "node4", "node5"];
        assert_eq!(at(&later, "3").unwrap_err(), "ambiguous_member");
        assert_eq!((at(&later, "node3"), at(&later, "node4"), at(&later, "5")), (Ok(2), Ok(3), Ok(4)));
        assert_eq!(at(&later, "0").unwrap_err(), "no_such_member", "node0 left, and node1 is shown as 0");
        assert_eq!(at(&["paris", "oslo"], "1").unwrap_err(), "no_such_member");
        assert_eq!(at(&["7", "1"], "1"), Ok(1), "a member's exact name comes first");
    }
}

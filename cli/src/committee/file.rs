//! Reads and writes change files, which the members of a production network pass around to collect approvals.
//!
//! A change file is `pending`, `made` or `void`. With `--json`, that status is in `state`, or in
//! `details.state` of an error. `--out` keeps the signatures in a pending file for the same change, and
//! replaces a made or void file. A different pending change, or a file of another kind, needs `--overwrite`.

use std::fmt;
use std::path::{Path, PathBuf};

use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::read;
use synod_types::committee::{CHANGE_LIMIT, CommitteeChange, Member, SignedChange};

use super::amend::consequences::Amended;
use super::change::{CurrentCommittee, bad_change_failure, ordering_of};
use super::change_status::{failure_unless_pending, is_for_other_network};
use crate::context::Context;
use crate::node_flags::with_node_flags;
use crate::output::{quote_if_ambiguous, shell_quote};
use crate::output_file::save;

/// The summary printed after a change file has been written.
#[derive(Debug, Serialize)]
struct ChangeFileReport {
    file: PathBuf,
    what: String,
    state: &'static str,
    epoch: u64,
    members: Vec<String>,
    approvals: usize,
    quorum: usize,
}

/// Describes how the proposed change differs from the current committee and chain rules, so that validators
/// can review it before signing.
pub(crate) fn describe_difference(current: &CurrentCommittee, signed: &SignedChange) -> Outcome<String> {
    let before = &current.record.members;
    let after = &signed.change.members;
    let replaces = |new: &Member, old: &Member, after: &[Member]| {
        new.name == old.name
            && !after.iter().any(|member| member.key == old.key)
            && !before.iter().any(|member| member.key == new.key)
    };
    let gone =
        before.iter().filter(|old| !after.iter().any(|new| new.key == old.key || replaces(new, old, after)));
    let ordering = &ordering_of(&signed.change);
    let is_switch = *ordering != current.record.ordering;
    let switch = is_switch.then(|| format!("order by {ordering} instead of {}", current.record.ordering));
    let gone = gone.map(|member| format!("remove {}", quote_if_ambiguous(&member.name)));
    let mut parts: Vec<String> = switch.into_iter().chain(gone).collect();
    for member in after {
        match before.iter().find(|old| old.key == member.key) {
            None if before.iter().any(|old| replaces(member, old, after)) => {
                parts.push(format!(
                    "replace the key of {} with {}",
                    quote_if_ambiguous(&member.name),
                    member.key
                ));
            }
            None => parts.push(format!("add {} with key {}", quote_if_ambiguous(&member.name), member.key)),
            Some(old) if old.incarnation != member.incarnation => {
                parts.push(format!(
                    "readmit {} as incarnation {}",
                    quote_if_ambiguous(&member.name),
                    member.incarnation
                ));
            }
            Some(old) if old.name != member.name => {
                parts.push(format!(
                    "rename {} to {}",
                    quote_if_ambiguous(&old.name),
                    quote_if_ambiguous(&member.name)
                ));
            }
            Some(_) => {}
        }
    }
    parts.extend(Amended::by(current, &signed.change)?.map(|amended| amended.words(current)));
    Ok(if parts.is_empty() { "begin a new epoch with the same members".to_owned() } else { parts.join(", ") })
}

pub(crate) fn parse(path: &Path) -> Outcome<SignedChange> {
    let text = read::read_text(path, 4 * CHANGE_LIMIT)?;
    serde_json::from_str(&read::json(&text)).map_err(|error| {
        Failure::usage(
            codes::MALFORMED,
            format!("{} is not a committee change file: {error}", path.display()),
        )
    })
}

/// Reads a change file, and checks that the change applies to the current epoch and that all its approvals
/// are valid.
pub(crate) fn read(path: &Path, current: &CurrentCommittee) -> Outcome<SignedChange> {
    let signed = parse(path)?;
    if signed.change.terms().is_none() {
        let message = format!("{} has an ordering or a rule that this release does not know", path.display());
        return Err(Failure::new(Exit::Refused, codes::BAD_CHANGE, message)
            .hint("update synod; if the file was edited, create it again"));
    }
    failure_unless_pending(current, &signed)?.map_or(Ok(()), Err)?;
    signed.change.follow(&current.record, current.record.base).map_err(|error| bad_change_failure(&error))?;
    signed.check_approvals(&current.record, current.genesis()).map_err(|error| bad_change_failure(&error))?;
    Ok(signed)
}

/// Prepares a committee change for writing to `path`. If the file already contains the same change, the
/// signatures collected there are kept.
///
/// # Errors
/// Fails if writing would destroy a different signed change that may still be valid, or a file of another
/// kind, such as a key.
pub(super) fn prepare_change_keeping_signatures(
    path: &Path,
    current: &CurrentCommittee,
    change: CommitteeChange,
) -> Outcome<SignedChange> {
    if !std::fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() > 0) {
        return Ok(SignedChange::new(change));
    }
    let holds = match parse(path) {
        Ok(old)
            if old.approvals.is_empty()
                || (old.change.epoch < current.record.epoch && !is_for_other_network(current, &old)) =>
        {
            return Ok(SignedChange::new(change));
        }
        Ok(old) if old.check_approvals(&current.record, current.genesis()).is_err() => {
            "a change that was signed for another network, or a later epoch".to_owned()
        }
        Ok(old) if old.change == change => return Ok(old),
        Ok(old) => format!("a signed change that is still pending ({})", describe_difference(current, &old)?),
        Err(_) => "something other than a change".to_owned(),
    };
    Err(Failure::failed(codes::EXISTS, format!("{} holds {holds}", path.display()))
        .hint("choose another file with --out, or pass --overwrite to discard this file's contents"))
}

/// Writes the change to a file, and prints how many approvals are missing.
pub(crate) fn write(
    context: &Context,
    path: &Path,
    current: &CurrentCommittee,
    signed: &SignedChange,
    what: &str,
) -> Outcome<()> {
    let mut text = serde_json::to_string_pretty(signed).expect("a change always serializes");
    text.push('\n');
    save(path, text.as_bytes()).map_err(|error| Failure::file(path, &error))?;
    context.output.result(&ChangeFileReport {
        file: path.to_owned(),
        what: what.to_owned(),
        state: "pending",
        epoch: signed.change.epoch.0,
        members: signed.change.members.iter().map(|member| member.name.clone()).collect(),
        approvals: signed.approvals.len(),
        quorum: current.quorum,
    });
    Ok(())
}

impl fmt::Display for ChangeFileReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.file.display();
        writeln!(formatter, "✓ {file}: {}", self.what)?;
        let members: Vec<_> = self.members.iter().map(|name| quote_if_ambiguous(name)).collect();
        writeln!(formatter, "  members    {}", members.join(", "))?;
        writeln!(formatter, "  state      pending; void if another change ends epoch {} first", self.epoch)?;
        write!(formatter, "  approvals  {} of {} needed\n  next       ", self.approvals, self.quorum)?;
        let file = shell_quote(file);
        if self.approvals < self.quorum {
            write!(formatter, "another member runs: synod validator sign {file} --member FOLDER")
        } else {
            formatter.write_str(&with_node_flags(&format!("synod validator submit {file} --from ACCOUNT")))
        }
    }
}

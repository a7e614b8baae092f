//! Diagnoses a node whose vote journal was copied or moved, and which therefore waits for the other members.

use super::join_names;
use crate::codes;
use crate::types::Concern;

/// Returns the health warning for the node `name`, whose vote journal is an unconfirmed copy with this `identity`.
/// `missing_members` describes the members that have not confirmed the copy.
pub fn of_copied_journal(name: &str, identity: &str, missing_members: &[String], is_member: bool) -> Concern {
    let consequence = if is_member { "does not vote" } else { "could not vote if it joined the committee" };
    let mut sentence = format!(
        "{name} {consequence}, because its vote journal (votes/) was copied or moved, and may be outdated"
    );
    if !missing_members.is_empty() {
        let missing: Vec<&str> = missing_members.iter().map(String::as_str).collect();
        sentence.push_str(&format!(": it waits for {}", join_names(&missing)));
    }
    let hint = format!(
        "the wait ends by itself when {name} reaches a quorum of other members that vote. If you have only moved its data \
         directory, and the original has not run since, run `synod node confirm-move {identity}` in the new directory. If \
         you have restored a backup, see \"Restore a machine from a backup\" in docs/recovery.md"
    );
    Concern::new(codes::JOURNAL_COPIED, is_member, sentence, hint)
}

/// Returns the health warning for the node `name`, whose vote journal has looked like a copy at several recent starts.
pub fn of_unstable_journal_identity(name: &str) -> Concern {
    let sentence = format!(
        "the identity of the vote journal (votes/) of {name} has changed at its last two starts, and each such start waits for the other members"
    );
    let hint = "unless you have moved the data directory twice, the identity changes at every start: keep the directory on \
                a file system that preserves inodes and creation times, such as ext4 or XFS, and do not copy it before a start";
    Concern::new(codes::JOURNAL_IDENTITY_UNSTABLE, false, sentence, hint)
}

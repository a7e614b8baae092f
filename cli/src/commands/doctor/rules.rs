//! Warns about a committee that lacks the rule `payment_names`, or whose state may soon be too large to export.

use synod_api::types::CacheView;
use synod_node::home::GENESIS_LIMIT;

use crate::context::{RespondingNode, has_committee};

/// The bytes that the record of a payment name takes in the file of `synod validator state`. Accounts and storage
/// slots take about as much.
const EXPORTED_ENTRY_BYTES: u64 = 132;

/// Returns the warnings for a committee. A mined network can neither change its rules nor export its state.
pub(super) fn warnings(answering: &RespondingNode) -> Vec<String> {
    let status = &answering.status;
    let mut warnings = Vec::new();
    if !has_committee(status) {
        return warnings;
    }

    // A node that is catching up may not have reached the block that enabled the rule. Naming an account keeps the
    // allowlist out of the response.
    if status.syncing.is_none()
        && let Ok(rules) = answering.node.rules(Some(synod_types::Address::ZERO), None)
        && !rules.settings.payment_names
    {
        warnings.push(
            "the ledger does not stop a payment name from paying twice; once all nodes and wallets run 0.10.0 or \
             later, run `synod validator set payment_names=true`"
                .to_owned(),
        );
    }
    warnings.extend(status.cache.as_ref().and_then(export_size_warning));
    warnings
}

fn export_size_warning(cache: &CacheView) -> Option<String> {
    let entries = cache.state_entries?;
    let bytes = entries.saturating_mul(EXPORTED_ENTRY_BYTES);
    if bytes < GENESIS_LIMIT as u64 / 2 {
        return None;
    }
    Some(format!(
        "the state's {entries} accounts, payment names and storage slots take about {} MiB in `synod validator state`, \
         which fails above {} MiB; a committee that then loses its quorum for good can carry over only its balances, \
         so keep backups of the members",
        bytes >> 20,
        GENESIS_LIMIT >> 20
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warning_about_the_export_begins_at_half_of_its_limit() {
        let warning =
            |state_entries| export_size_warning(&CacheView { state_entries, ..CacheView::default() });
        assert_eq!(warning(None), None);
        assert_eq!(warning(Some(1_016_800)), None);

        let text = warning(Some(1_016_801)).unwrap();
        assert!(text.contains("about 128 MiB") && text.contains("above 256 MiB"), "{text}");
    }
}

//! Keeps the meaning of log filters that name a module by its path in an earlier release.
//!
//! A line's target is the path of the module that writes it. When a module that logs moves, add it to [`MOVED`].

/// The old and current paths of modules that have moved. The table keeps log filters working that name an old
/// path.
const MOVED: &[(&str, &str)] = &[
    ("synod_node::miner", "synod_miner"),
    ("synod_node::network", "synod_network"),
    ("synod_node::serving::listen", "synod_network::listen"),
    ("synod_node::serving::places", "synod_node::serving::slots"),
];

/// The old and current paths of moved modules, relative to `synod_node::driver`. The table keeps log filters
/// working that name an old path.
const MOVED_IN_DRIVER: &[(&str, &str)] = &[
    ("backend", "answers::backend"),
    ("batches", "intake::batches"),
    ("committee::catch_up::questions", "committee::catch_up::queries"),
    ("committee::certificates", "committee::proofs::certificates"),
    ("committee::epoch_ends", "maintenance::epoch_ends"),
    ("committee::evidence", "committee::proofs::evidence"),
    ("committee::evidence_sync", "committee::wire::evidence_sync"),
    ("committee::fetch", "committee::catch_up::fetch"),
    ("committee::fetch", "committee::catch_up::queries"),
    ("committee::keys", "committee::seat::keys"),
    ("committee::liar", "liar"),
    ("committee::liar::censor", "liar::selection"),
    ("committee::liar::twin", "start::twin"),
    ("committee::memory", "committee::seat::vote_journal"),
    ("committee::opaque", "bench"),
    ("committee::outlet", "committee::wire::outlet"),
    ("committee::past", "maintenance::proofs"),
    ("committee::snapshot_sync", "committee::catch_up::snapshot_sync"),
    ("committee::snapshots", "maintenance::snapshots"),
    ("committee::spreading", "committee::wire::evidence_sync"),
    ("committee::take", "committee::catch_up::snapshot_sync"),
    ("committee::vote_journal", "committee::seat::vote_journal"),
    ("door", "intake::shared_pool"),
    ("door", "intake::submissions"),
    ("liar::twin", "start::twin"),
    ("passing", "intake::pool_sync"),
    ("pow::start", "start::pow"),
    ("refusals", "answers::refusals"),
    ("repair", "start::waiting"),
    ("repair::cut", "storage::cut"),
    ("space", "start::waiting"),
    ("start::stores", "storage::stores"),
    ("storage::keeper", "maintenance::scrubber"),
    ("storage::past", "storage::moved_log"),
    ("storage::prune", "maintenance::prune"),
    ("storage::repair", "start::waiting"),
    ("storage::repair::cut", "storage::cut"),
    ("storage::repair::segment", "maintenance::segment"),
    ("storage::repair::segment", "storage::log_copy"),
    ("storage::snapshots", "maintenance::snapshots"),
    ("storage::space", "start::waiting"),
];

fn moved_modules() -> impl Iterator<Item = (String, String)> {
    let tables = [("", MOVED), ("synod_node::driver::", MOVED_IN_DRIVER)].into_iter();
    tables.flat_map(|(above, table)| {
        table.iter().map(move |(old, new)| (format!("{above}{old}"), format!("{above}{new}")))
    })
}

/// Returns extra filter directives that give each moved module the level that the user set for its old path.
pub(super) fn directives(written: &str) -> Vec<String> {
    // A module without a level logs everything.
    let written = written.split(',').map(|part| part.split_once('=').unwrap_or((part, "trace")));
    let written: Vec<(&str, &str)> = written.filter(|(target, _)| !target.contains('[')).collect();
    let mut added = Vec::new();
    for (old, new) in moved_modules() {
        // As in tracing, a target names every path that begins with it, and the longest target decides.
        let above = written.iter().filter(|(target, _)| old.starts_with(target));
        let deciding =
            above.max_by_key(|(target, _)| target.len()).filter(|(target, _)| !new.starts_with(target));
        added.extend(deciding.map(|(_, level)| format!("{new}={level}")));
        for (target, level) in &written {
            let below = target.strip_prefix(&old).filter(|rest| rest.starts_with("::"));
            added.extend(below.map(|rest| format!("{new}{rest}={level}")));
        }
    }
    added
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use tracing::Level;
    use tracing_subscriber::layer::SubscriberExt;

    use super::moved_modules;

    /// Returns whether `level` enables debug lines for four moved modules: the network's `gate` and `peers`,
    /// `liar`, and `pool_sync`.
    fn logged(level: &str) -> [bool; 4] {
        let filter = crate::logging::filter(level).expect("a valid filter");
        tracing::subscriber::with_default(tracing_subscriber::registry().with(filter), || {
            [
                tracing::enabled!(target: "synod_network::gate", Level::DEBUG),
                tracing::enabled!(target: "synod_network::peers", Level::DEBUG),
                tracing::enabled!(target: "synod_node::driver::start::twin", Level::DEBUG),
                tracing::enabled!(target: "synod_node::driver::intake::pool_sync", Level::DEBUG),
            ]
        })
    }

    #[test]
    fn a_filter_of_the_last_release_selects_the_same_lines() {
        for (level, expected) in [
            ("info", [false; 4]),
            ("synod_node", [true; 4]),
            ("info,synod_node::network=debug", [true, true, false, false]),
            ("synod_node::network=info,synod_node=debug", [false, false, true, true]),
            ("synod_node::network::peers=debug,synod_node::network=warn", [false, true, false, false]),
            ("synod_node::driver::committee=debug", [false, false, true, false]),
            ("synod_node::driver::liar=debug", [false, false, true, false]),
            ("synod_node::driver::passing=debug", [false, false, false, true]),
            ("synod_node::driver::door=debug", [false; 4]),
            // The present names work too, and decide.
            ("synod_network=debug,synod_node=warn", [true, true, false, false]),
            ("synod_node=warn,synod_node::driver::intake=debug", [false, false, false, true]),
        ] {
            assert_eq!(logged(level), expected, "{level}");
        }
    }

    #[test]
    fn a_filter_that_names_a_renamed_module_of_release_0_4_selects_its_lines() {
        let filter = crate::logging::filter("synod_node::driver::committee::catch_up::questions=debug");
        let subscriber = tracing_subscriber::registry().with(filter.expect("a valid filter"));
        tracing::subscriber::with_default(subscriber, || {
            assert!(
                tracing::enabled!(target: "synod_node::driver::committee::catch_up::queries", Level::DEBUG)
            );
            assert!(
                !tracing::enabled!(target: "synod_node::driver::committee::catch_up::fetch", Level::DEBUG)
            );
        });
    }

    #[test]
    fn every_new_path_in_the_table_is_an_existing_module() {
        for (_, new) in moved_modules() {
            let (package, module) = new.split_once("::").unwrap_or((&new, "lib"));
            let folder = package.strip_prefix("synod_").filter(|name| *name != "node").unwrap_or(".");
            let path = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join(folder)
                .join("src")
                .join(module.replace("::", "/"));
            assert!(path.is_dir() || path.with_extension("rs").exists(), "{new}");
        }
    }
}

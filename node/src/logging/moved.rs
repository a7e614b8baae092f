//! Keeps the meaning of log filters that name a module by its path in an earlier release.
//!
//! A line's target is the path of the module that writes it. When a module that logs moves, add it to [`MOVED`].

/// The earlier path and the present one.
const MOVED: [(&str, &str); 19] = [
    ("synod_node::miner", "synod_miner"),
    ("synod_node::network", "synod_network"),
    ("synod_node::serving::listen", "synod_network::listen"),
    ("synod_node::serving::places", "synod_node::serving::slots"),
    ("synod_node::driver::backend", "synod_node::driver::answers::backend"),
    ("synod_node::driver::batches", "synod_node::driver::intake::batches"),
    ("synod_node::driver::committee::liar", "synod_node::driver::liar"),
    ("synod_node::driver::committee::liar::censor", "synod_node::driver::liar::selection"),
    ("synod_node::driver::committee::memory", "synod_node::driver::committee::vote_journal"),
    ("synod_node::driver::committee::opaque", "synod_node::driver::bench"),
    ("synod_node::driver::committee::snapshots", "synod_node::driver::storage::snapshots"),
    ("synod_node::driver::committee::spreading", "synod_node::driver::committee::evidence_sync"),
    ("synod_node::driver::committee::take", "synod_node::driver::committee::snapshot_sync"),
    ("synod_node::driver::door", "synod_node::driver::intake::shared_pool"),
    ("synod_node::driver::door", "synod_node::driver::intake::submissions"),
    ("synod_node::driver::passing", "synod_node::driver::intake::pool_sync"),
    ("synod_node::driver::refusals", "synod_node::driver::answers::refusals"),
    ("synod_node::driver::repair", "synod_node::driver::storage::repair"),
    ("synod_node::driver::space", "synod_node::driver::storage::space"),
];

/// The directives that give each moved module the level that it had at its earlier path.
pub(super) fn directives(written: &str) -> Vec<String> {
    // A module without a level logs everything.
    let written = written.split(',').map(|part| part.split_once('=').unwrap_or((part, "trace")));
    let written: Vec<(&str, &str)> = written.filter(|(target, _)| !target.contains('[')).collect();
    let mut added = Vec::new();
    for (old, new) in MOVED {
        // As in tracing, a target names every path that begins with it, and the longest target decides.
        let above = written.iter().filter(|(target, _)| old.starts_with(target));
        let deciding =
            above.max_by_key(|(target, _)| target.len()).filter(|(target, _)| !new.starts_with(target));
        added.extend(deciding.map(|(_, level)| format!("{new}={level}")));
        for (target, level) in &written {
            let below = target.strip_prefix(old).filter(|rest| rest.starts_with("::"));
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

    use super::MOVED;

    /// Whether debug lines of the network's gate and peers, of the liar and of pool sync are logged.
    fn logged(level: &str) -> [bool; 4] {
        let filter = crate::logging::filter(level).expect("a valid filter");
        tracing::subscriber::with_default(tracing_subscriber::registry().with(filter), || {
            [
                tracing::enabled!(target: "synod_network::gate", Level::DEBUG),
                tracing::enabled!(target: "synod_network::peers", Level::DEBUG),
                tracing::enabled!(target: "synod_node::driver::liar::twin", Level::DEBUG),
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
    fn every_present_path_is_a_module() {
        for (_, new) in MOVED {
            let (package, module) = new.split_once("::").unwrap_or((new, "lib"));
            let folder = package.strip_prefix("synod_").filter(|name| *name != "node").unwrap_or(".");
            let path = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join(folder)
                .join("src")
                .join(module.replace("::", "/"));
            assert!(path.is_dir() || path.with_extension("rs").exists(), "{new}");
        }
    }
}

//! Selects the flags that `-h` shows, so that it fits on two screens. `--help` shows every flag, and every flag
//! is accepted.

use clap::Arg;

use crate::node_flags::queries_node;

/// The flags that `-h` omits in every command.
pub(super) const RARE: [&str; 10] = [
    "allow-unsafe-recipient",
    "rpc-token-file",
    "rpc-ca",
    "checked",
    "unchecked",
    "gas-limit",
    "valid-until",
    "overwrite",
    "keep-follower",
    "member-password-file",
];

/// The commands with many flags, and the only flags of their own that `-h` shows.
pub(super) const ESSENTIAL: [(&str, &[&str]); 8] = [
    ("init", &["genesis", "node", "ordering", "alloc", "spacing", "mine", "reward-to"]),
    ("node", &["config", "check", "probe", "password-file", "rpc-listen", "peer", "mine", "reward-to"]),
    ("join", &["genesis", "address", "password-file", "name", "map-port", "mine", "reward-to"]),
    ("testnet up", &["nodes", "ordering", "mine", "spacing", "heartbeat", "chain-id", "faults", "rpc-port"]),
    ("testnet reset", &["only", "nodes", "ordering", "mine", "spacing", "heartbeat", "chain-id", "faults"]),
    ("contract deploy", &["args", "libraries", "name", "from", "value", "reference", "yes", "wait"]),
    ("validator set", &["out", "member", "from", "yes"]),
    ("sim", &["ordering", "seed", "seeds", "nodes", "byzantine", "trace", "html"]),
];

/// Omits an argument of the command at `path` from `-h`, unless most users of the command need it.
pub(super) fn omit_if_rare(argument: Arg, path: &str) -> Arg {
    let is_shown = match argument.get_long() {
        None | Some("json") => true,
        Some("rpc") => path.is_empty() || queries_node(path),
        Some(flag) => match ESSENTIAL.iter().find(|(command, _)| *command == path) {
            Some((_, essential)) => essential.contains(&flag),
            None => !RARE.contains(&flag),
        },
    };
    argument.hide_short_help(!is_shown)
}

//! Lists a long set of subcommands under headings. Everyday commands come first, and recovery comes last.
//!
//! clap has only one heading for subcommands, so this module writes the list itself.

use clap::Command;

use crate::wrap;

/// A heading, and the names of its subcommands.
type Group = (&'static str, &'static [&'static str]);

/// Returns the groups of the command at `path`, or none if one list is enough.
pub(super) fn of(path: &str) -> &'static [Group] {
    match path {
        "" => &[
            ("Everyday use", &["testnet", "wallet", "chain", "contract", "mine"]),
            ("Real networks", &["init", "node", "invite", "join", "validator", "doctor"]),
            ("Study and measurement", &["sim", "bench", "vm"]),
            ("Shell", &["completions", "manual"]),
        ],
        "wallet" => &[
            ("Everyday use", &["new", "list", "balance", "send", "history"]),
            (
                "Accounts and names",
                &["import", "export", "password", "rename", "remove", "contact", "label", "network"],
            ),
            ("Lists and offline signing", &["pay", "runs", "sign", "submit"]),
            ("Stuck payments", &["payments", "resume", "bump", "cancel", "resolve"]),
            ("Recovery", &["reconcile", "salvage"]),
        ],
        "chain" => &[
            ("Everyday use", &["status", "block", "tx", "watch", "validators", "rules", "peers"]),
            ("Proofs", &["proof", "verify", "certificate"]),
            ("Forks and misbehaviour", &["evidence", "audit", "diff"]),
            ("Backup and recovery", &["check", "export", "import", "set-aside"]),
        ],
        "testnet" => &[
            ("Everyday use", &["up", "status", "logs", "faucet", "down", "reset"]),
            ("Blocks and time", &["mine", "time", "reorg"]),
            ("Single nodes", &["stop", "start", "join"]),
            ("Faults and attacks", &["fault", "attack", "soak"]),
            ("Snapshots and recovery", &["snapshot", "restore"]),
        ],
        "validator" => &[
            ("Members", &["add", "remove", "key"]),
            ("Rules", &["set", "order", "allow", "deny", "mint"]),
            ("Changes that several members sign", &["sign", "submit"]),
            ("Recovery", &["rejoin", "replace", "state", "balances"]),
        ],
        "bench" => &[
            ("Networks", &["transfers", "finality", "latency", "ordering", "attacks"]),
            ("One node", &["node", "ethereum", "growth"]),
            ("Parts of a node", &["mine", "vm", "contracts", "apply", "verify", "root", "log"]),
        ],
        _ => &[],
    }
}

/// Returns the part of a clap template that lists the subcommands and options, if the command has groups.
pub(super) fn template(command: &Command, path: &str, width: usize) -> Option<String> {
    let groups = of(path);
    let name_width = groups.iter().flat_map(|(_, names)| names.iter()).map(|name| name.len()).max()?;
    let indentation = " ".repeat(name_width + 4);
    let header = command.get_styles().get_header();
    let literal = command.get_styles().get_literal();

    let mut text = String::new();
    for (heading, names) in groups {
        text.push_str(&format!("{header}{heading}:{header:#}\n"));
        for name in *names {
            let about = command.find_subcommand(name).and_then(Command::get_about);
            let about = about.map_or_default(ToString::to_string);
            let lines = wrap::fill(
                &wrap::split_unquoted_spaces(&about, "`"),
                width.saturating_sub(indentation.len()),
            );
            let about = lines.join(&format!("\n{indentation}"));
            text.push_str(&format!("  {literal}{name:<name_width$}{literal:#}  {about}\n"));
        }
        text.push('\n');
    }
    Some(format!("{text}{header}Options:{header:#}\n{{options}}"))
}

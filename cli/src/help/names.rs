//! Gives flags of the same meaning the same name in every command, and accepts the other name as an alias.

use clap::{Arg, Command};

/// Each usual name of a flag, and its alias.
const NAMES: [(&str, &str); 3] = [("ordering", "protocol"), ("out", "output"), ("nodes", "n")];

/// Renames the flags of a command and of those below it.
pub(crate) fn unify_flag_names(command: Command) -> Command {
    command.mut_args(unify_flag).mut_subcommands(unify_flag_names)
}

fn unify_flag(flag: Arg) -> Arg {
    for (usual, alias) in NAMES {
        if flag.get_long() == Some(usual) {
            return flag.alias(alias);
        }
        if flag.get_long() == Some(alias) {
            // Scripts use the name under which the flag was released, so the help still shows it.
            return flag.long(usual).visible_alias(alias);
        }
    }
    flag
}

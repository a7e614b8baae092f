//! Repeats the flags that select a node, such as `--rpc`, in the commands that hints suggest. Without them, a
//! pasted hint would query another node, and possibly another network.
//!
//! Hints come from the CLI, its libraries and the node, so the flags are added when a hint is printed. A hint
//! writes a command either between backticks, or after a colon or an indentation up to the end of the clause.
//! Values from the environment are not repeated, and a token within a URL is never printed.

use std::sync::OnceLock;

use clap::ArgMatches;
use clap::parser::ValueSource;
use synod_api::client::Url;
use synod_wallet::text::shell_quote;

/// The commands and command groups that query a node.
const QUERYING: [&str; 5] = ["wallet", "chain", "contract", "doctor", "mine"];
/// The commands of those groups that need no node, or take their nodes as arguments.
const LOCAL: [&str; 20] = [
    "contract import",
    "wallet contact",
    "wallet export",
    "wallet import",
    "wallet label",
    "wallet list",
    "wallet new",
    "wallet password",
    "wallet rename",
    "wallet sign",
    "chain audit",
    "chain check",
    "chain diff",
    "chain export",
    "chain import",
    "chain set-aside",
    "chain verify",
    "validator balances",
    "validator key",
    "validator state",
];
/// The other commands that query the node of `--rpc`. Hints suggest them for the user's own node or test network.
const ALSO_QUERYING: [&str; 6] =
    ["invite", "bench transfers", "testnet faucet", "testnet mine", "testnet reorg", "testnet time"];

/// The parts of a command line that its hints depend on.
struct CommandLine {
    /// Each flag's name, and its value quoted for a shell.
    flags: Vec<(&'static str, String)>,
    /// True for `synod validator`. Other commands suggest `synod validator` for a member to run at its own node,
    /// often because the selected node is cut off.
    is_validator: bool,
}

/// This process's command line.
static COMMAND_LINE: OnceLock<CommandLine> = OnceLock::new();

/// Returns true if `--rpc` selects the node of the command at `path`, such as `wallet send`.
pub(crate) fn queries_node(path: &str) -> bool {
    let words: Vec<&str> = path.split(' ').take(2).collect();
    let name = words.join(" ");
    let is_in_querying_group = QUERYING.contains(&words[0]) || words[0] == "validator";
    (is_in_querying_group && !LOCAL.contains(&name.as_str())) || ALSO_QUERYING.contains(&name.as_str())
}

/// Saves the flags that select a node.
pub(crate) fn save_from_matches(matches: &ArgMatches) {
    let mut flags = Vec::new();
    for (id, name) in [("rpc", "--rpc"), ("rpc_token_file", "--rpc-token-file"), ("rpc_ca", "--rpc-ca")] {
        if matches.value_source(id) != Some(ValueSource::CommandLine) {
            continue;
        }
        let values = matches.get_raw(id).into_iter().flatten().map(|value| value.to_string_lossy());
        let values: Vec<String> = if id == "rpc" {
            // A parsed URL is displayed without its token.
            values.filter_map(|value| Some(Url::parse(&value).ok()?.to_string())).collect()
        } else {
            values.map(String::from).collect()
        };
        flags.push((name, shell_quote(values.join(","))));
    }
    let is_validator = matches.subcommand_name() == Some("validator");
    COMMAND_LINE.get_or_init(|| CommandLine { flags, is_validator });
}

/// Returns true if `flag` is among the saved flags.
pub(crate) fn is_on_command_line(flag: &str) -> bool {
    COMMAND_LINE.get().is_some_and(|line| line.flags.iter().any(|(name, _)| *name == flag))
}

/// Adds the saved flags to each command in `hint` that queries a node.
pub(crate) fn with_node_flags(hint: &str) -> String {
    COMMAND_LINE.get().map_or_else(|| hint.to_owned(), |line| add_flags(hint, line))
}

fn add_flags(hint: &str, line: &CommandLine) -> String {
    let mut result = String::new();
    let mut rest = hint;
    while let Some(start) = rest.find("synod ") {
        result.push_str(&rest[..start]);
        rest = &rest[start..];
        let length = if may_begin_command(&result) { command_length(rest) } else { "synod ".len() };
        let (command, after) = rest.split_at(length);
        result.push_str(command);
        if queries_same_node(command, line) {
            for (name, value) in &line.flags {
                if !command.split([' ', '=']).any(|word| word == *name) {
                    result.push_str(&format!(" {name} {value}"));
                }
            }
        }
        rest = after;
    }
    result + rest
}

/// Returns true if a command may follow `before`. Text in double quotes is a user's, such as the name of a run.
fn may_begin_command(before: &str) -> bool {
    let quotes = before.replace("\\\\", "").replace("\\\"", "").matches('"').count();
    let is_marked =
        before.is_empty() || ["`", ": ", "; ", "  ", "&& "].iter().any(|mark| before.ends_with(mark));
    is_marked && quotes.is_multiple_of(2)
}

/// Returns the length of the command at the start of `text`, up to the last place where a flag may follow.
fn command_length(text: &str) -> usize {
    const ENDS: [&str; 8] = ["`", ";", ", ", "\n", " &&", " |", " (", " -- "];
    let mut is_quoted = false;
    let mut letters = text.char_indices();
    while let Some((at, letter)) = letters.next() {
        match letter {
            '\'' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            '\\' => {
                letters.next();
            }
            _ if ENDS.iter().any(|end| text[at..].starts_with(end)) => return at,
            _ => {}
        }
    }
    text.len()
}

fn queries_same_node(command: &str, line: &CommandLine) -> bool {
    let words: Vec<&str> = command.split_whitespace().skip(1).take(2).collect();
    words
        .first()
        .is_some_and(|group| QUERYING.contains(group) || (*group == "validator" && line.is_validator))
        && !LOCAL.contains(&words.join(" ").as_str())
        && !command.ends_with("--help")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_are_added_to_the_end_of_each_command_that_queries_a_node() {
        let line = CommandLine { flags: vec![("--rpc", "URL".to_owned())], is_validator: false };
        // A plus sign marks each place where the flag belongs.
        for marked in [
            "use `synod wallet bump 0x12+` or `synod wallet cancel 0x12+`",
            "to switch: synod wallet network --accept 0x12+; or run `synod testnet up`",
            "try: synod wallet new bob && synod wallet balance bob+\n  synod doctor+",
            "`synod wallet runs 'it'\\''s; `synod doctor`'+` shows the rows",
            "`synod wallet pay --from dev0+ -- -list.csv`",
            "`synod chain status --rpc=9000` or `synod contract deploy --help`",
            "a member must run: synod validator allow node NAME",
            r#"run "May: synod wallet \" top-up" is unpaid; see `synod wallet payments+`"#,
            "a transaction, as synod wallet send makes them",
        ] {
            let hint = add_flags(&marked.replace('+', ""), &line);
            assert_eq!(hint, marked.replace('+', " --rpc URL"));
        }
    }
}

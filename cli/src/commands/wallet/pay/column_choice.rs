//! Offers the commands with which the user chooses among a list's columns of numbers.

use synod_client::failure::Failure;

use crate::output::shell_quote;

/// The flags that are not copied from the command line. Every hint gets the flags that select a node when it is printed,
/// without an access token.
const REPLACED_FLAGS: [&str; 4] = ["--amount-column", "--rpc", "--rpc-token-file", "--rpc-ca"];

/// If `failure` lists columns of amounts, replaces its hint with the current command for each of them.
pub(super) fn with_commands_to_repeat(failure: Failure) -> Failure {
    let error = failure.to_json();
    let columns = error["error"]["details"]["amount_columns"].as_array().into_iter().flatten();
    let titles: Vec<&str> = columns.filter_map(|column| column["title"].as_str()).collect();
    let can_be_chosen = |title: &&str| {
        !title.is_empty() && titles.iter().filter(|other| other.eq_ignore_ascii_case(title)).count() == 1
    };
    if titles.is_empty() || !titles.iter().all(can_be_chosen) {
        return failure;
    }

    let arguments: Vec<String> =
        std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    let commands: Vec<String> = titles.iter().map(|title| command_for(&arguments, title)).collect();
    failure.hint(format!("choose the column to pay:\n  {}", commands.join("\n  ")))
}

/// Returns the command line with `arguments`, changed to pay the column `title`.
fn command_for(arguments: &[String], title: &str) -> String {
    let mut words = Vec::new();
    let mut rest = arguments.iter().map(String::as_str);
    while let Some(word) = rest.next() {
        if REPLACED_FLAGS.contains(&word) {
            rest.next();
        } else if !word.split_once('=').is_some_and(|(flag, _)| REPLACED_FLAGS.contains(&flag)) {
            words.push(word);
        }
    }

    // Global flags may precede the command's name.
    for name in ["wallet", "pay"] {
        if let Some(position) = words.iter().position(|word| *word == name) {
            words.remove(position);
        }
    }
    let end_of_flags = words.iter().position(|word| *word == "--").unwrap_or(words.len());
    words.splice(end_of_flags..end_of_flags, ["--amount-column", title.trim_start_matches(['-', ' '])]);
    let quoted: Vec<String> = words.into_iter().map(shell_quote).collect();
    format!("synod wallet pay {}", quoted.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_keeps_its_flags_but_not_a_token_or_an_earlier_choice() {
        let line = "--json --rpc http://secret@node wallet pay --amount-column=x --run pay -- a.csv";
        let arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
        assert_eq!(
            command_for(&arguments, "Net pay"),
            "synod wallet pay --json --run pay --amount-column 'Net pay' -- a.csv"
        );
    }
}

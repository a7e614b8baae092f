//! Checks that every `synod …` command and flag quoted in Synod's messages is accepted by the argument
//! parser.

use std::path::{Path, PathBuf};

use clap::error::ErrorKind;
use clap::{Command, CommandFactory};

use crate::Synod;

/// Messages that name one of these programs may have its flags.
const OTHER_PROGRAMS: [&str; 6] = ["cargo ", "anvil ", "cast ", "solc ", "vyper ", "minerd "];

#[test]
fn every_command_and_flag_in_a_message_exists() {
    let mut synod = Synod::command();
    let mut faults = Vec::new();
    let mut commands = 0;
    synod.build();
    for path in ["cli", "node", "testnet", "ledger", "consensus"]
        .map(|top| source_files(&Path::new("..").join(top)))
        .concat()
    {
        for text in message_literals(&std::fs::read_to_string(&path).unwrap()) {
            commands += text.matches("synod ").count();
            faults.extend(
                problems_in_hint(&synod, owning_command(&synod, &path), &text)
                    .iter()
                    .map(|it| format!("{}: {it}", path.display())),
            );
        }
    }
    assert!(faults.is_empty() && commands > 300, "{commands} commands:\n{}", faults.join("\n"));
}

#[test]
fn hints_with_unknown_commands_or_flags_are_detected() {
    let mut synod = Synod::command();
    synod.build();
    let add = owning_command(&synod, Path::new("cli/src/commands/contract/add.rs"));
    for hint in [
        "run `synod wallet restore`",
        "`synod walet list`",
        "run synod contract add {name} --name x",
        "use --nodes",
        "synod doctor  # checks the node",
    ] {
        assert!(!problems_in_hint(&synod, add, hint).is_empty(), "{hint}");
    }
}

fn problems_in_hint(synod: &Command, owner: &Command, text: &str) -> Vec<String> {
    let mut faults = Vec::new();
    for (at, _) in text.match_indices("synod ") {
        // At a zsh prompt, `#` starts no comment.
        let pasted = text[at..].split(['`', '\n']).next().unwrap();
        if pasted.contains(" #") {
            faults.push(pasted.to_owned());
        }
        let line = text[at..].split(['`', ';', '\n', '|', '&', '#', '>', '<', '(', ')']).next().unwrap();
        let line = line.split(", ").next().unwrap();
        let mut words = line.split_whitespace().skip(1).peekable();
        let mut command = synod;
        while let Some(below) = words.peek().and_then(|word| command.find_subcommand(word)) {
            command = below;
            words.next();
        }
        let is_quoted = text[..at].ends_with('`');
        if !is_quoted && std::ptr::eq(command, synod) {
            // The name in a sentence.
            continue;
        }
        let is_word = words.peek().is_some_and(|word| word.starts_with(char::is_lowercase));
        let is_unknown = is_word && command.has_subcommands() && command.get_positionals().next().is_none();
        if is_unknown
            || flags(line).any(|flag| !has_flag(command, flag))
            || (is_quoted && !is_accepted_by_parser(line))
        {
            faults.push(line.to_owned());
        }
    }
    if !OTHER_PROGRAMS.iter().any(|program| text.contains(program)) {
        // One flag and its value are a part of a command that is put together elsewhere.
        let is_part = text.starts_with("--") && text.split(' ').count() == 2;
        let owner = if is_part || text.contains("synod ") { synod } else { owner };
        faults.extend(
            flags(text).filter(|flag| !has_flag(owner, flag)).map(|flag| format!("--{flag} in {text:?}")),
        );
    }
    faults
}

/// A hint may leave arguments out, and has placeholders for values.
fn is_accepted_by_parser(line: &str) -> bool {
    let parsed = Synod::command().try_get_matches_from(line.split_whitespace());
    match parsed.err().map(|error| error.kind()) {
        Some(ErrorKind::UnknownArgument | ErrorKind::ArgumentConflict) => line.contains(['{', '…']),
        Some(ErrorKind::ValueValidation) => {
            line.contains(|letter: char| letter == '{' || letter.is_uppercase())
        }
        _ => true,
    }
}

fn flags(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && !"-{".contains(letter));
    words
        .filter_map(|word| word.strip_prefix("--"))
        .filter(|flag| flag.starts_with(char::is_lowercase) && !flag.contains('{'))
}

fn has_flag(command: &Command, flag: &str) -> bool {
    let is_it = |it: &clap::Arg| {
        it.get_long() == Some(flag) || it.get_all_aliases().unwrap_or_default().contains(&flag)
    };
    command.get_arguments().any(is_it) || command.get_subcommands().any(|below| has_flag(below, flag))
}

/// The group of commands whose code is in this file, or all of them. Shared code counts as that of its main user.
fn owning_command<'a>(synod: &'a Command, path: &Path) -> &'a Command {
    let mut below = path.iter().skip_while(|part| *part != "cli").skip(2);
    let group = match below.next().and_then(|part| Path::new(part).file_stem()?.to_str()) {
        Some("commands") => below.next().and_then(|part| Path::new(part).file_stem()?.to_str()),
        Some("committee") => Some("validator"),
        Some("node_start") => Some("node"),
        Some("paying") => Some("wallet"),
        Some("setup") => Some("init"),
        Some("testnet_errors") => Some("testnet"),
        _ => None,
    };
    group.and_then(|group| synod.find_subcommand(group)).unwrap_or(synod)
}

fn source_files(path: &Path) -> Vec<PathBuf> {
    let name = path.file_name().unwrap().to_string_lossy();
    match path.read_dir() {
        _ if name.contains("tests") || name == "node_modules" => Vec::new(),
        Ok(entries) => entries.flat_map(|entry| source_files(&entry.unwrap().path())).collect(),
        Err(_) => Vec::from_iter(name.ends_with(".rs").then(|| path.to_owned())),
    }
}

/// The string literals of more than one word, outside comments and tests.
fn message_literals(source: &str) -> Vec<String> {
    let mut rest = source.split("\nmod tests {").next().unwrap();
    let mut found = Vec::new();
    while let Some(letter) = rest.chars().next() {
        let skipped = [("//", "\n"), ("r#\"", "\"#"), ("'\"", "'")]
            .into_iter()
            .find(|(start, _)| rest.starts_with(start));
        if let Some((start, end)) = skipped {
            rest = rest[start.len()..].split_once(end).unwrap_or_default().1;
            continue;
        }
        let mut letters = rest[letter.len_utf8()..].chars();
        if letter == '"' {
            found.push(read_string_literal(&mut letters));
        }
        rest = letters.as_str();
    }
    found.retain(|text| text.contains(' '));
    found
}

fn read_string_literal(letters: &mut std::str::Chars<'_>) -> String {
    let mut text = String::new();
    while let Some(letter) = letters.next().filter(|letter| *letter != '"') {
        match (letter == '\\').then(|| letters.next()).flatten() {
            Some('\n') => *letters = letters.as_str().trim_start().chars(),
            Some('n') => text.push('\n'),
            escaped => text.push(escaped.unwrap_or(letter)),
        }
    }
    text
}

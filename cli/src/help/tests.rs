//! Checks the help of every command at 80 columns, and the other names of flags.

use clap::{Command, CommandFactory};

use super::{NO_BREAK, apply_layout, examples, groups, short};
use crate::{Synod, wrap};

const COLUMNS: usize = 80;
const TWO_SCREENS: usize = 60;

/// A command as it is declared, and its help texts.
struct Page {
    path: String,
    declared: Command,
    short: String,
    long: String,
}

fn pages() -> Vec<Page> {
    fn collect(declared: &Command, arranged: &mut Command, path: &str, pages: &mut Vec<Page>) {
        pages.push(Page {
            path: path.to_owned(),
            declared: declared.clone(),
            short: arranged.render_help().to_string().replace(NO_BREAK, " "),
            long: arranged.render_long_help().to_string().replace(NO_BREAK, " "),
        });
        for below in declared.get_subcommands().filter(|below| !below.is_hide_set()) {
            let below_path = format!("{path} {}", below.get_name());
            let arranged_below = arranged.find_subcommand_mut(below.get_name()).unwrap();
            collect(below, arranged_below, below_path.trim_start(), pages);
        }
    }
    let mut arranged = apply_layout(Synod::command(), &|_| true, COLUMNS);
    arranged.build();
    let mut pages = Vec::new();
    collect(&Synod::command(), &mut arranged, "", &mut pages);
    pages
}

fn page<'a>(pages: &'a [Page], path: &str) -> &'a Page {
    pages.iter().find(|page| page.path == path).unwrap()
}

/// The long names of the flags that a help text lists.
fn listed_flags(help: &str) -> Vec<&str> {
    let named = help.lines().filter(|line| line.starts_with("      --") || line.starts_with("  -"));
    let flags = named.filter_map(|line| line.split([' ', '[']).find_map(|word| word.strip_prefix("--")));
    flags.collect()
}

#[test]
fn one_help_text_lays_out_only_the_commands_on_its_path() {
    fn collect_laid_out<'a>(command: &'a Command, names: &mut Vec<&'a str>) {
        if command.get_arguments().next().is_some() {
            names.push(command.get_name());
        }
        command.get_subcommands().for_each(|below| collect_laid_out(below, names));
    }
    let arranged = apply_layout(Synod::command(), &|name| ["wallet", "send"].contains(&name), COLUMNS);
    let mut names = Vec::new();
    collect_laid_out(&arranged, &mut names);
    assert_eq!(names, ["synod", "wallet", "send"]);
}

#[test]
fn a_long_list_of_commands_is_grouped_and_names_each_command_once() {
    for page in pages() {
        let visible = page.declared.get_subcommands().filter(|below| !below.is_hide_set());
        let mut declared: Vec<&str> = visible.map(Command::get_name).collect();
        let mut grouped: Vec<&str> =
            groups::of(&page.path).iter().flat_map(|(_, names)| names.iter().copied()).collect();
        if grouped.is_empty() {
            assert!(declared.len() < 15, "`{}` needs groups", page.path);
            continue;
        }
        declared.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, declared, "{}", page.path);
        for name in declared {
            assert!(page.short.contains(&format!("\n  {name}  ")), "{name} in:\n{}", page.short);
        }
    }
}

#[test]
fn everyday_commands_come_first_and_recovery_comes_last() {
    let pages = pages();
    for path in ["wallet", "chain", "testnet"] {
        let headings: Vec<&str> =
            page(&pages, path).short.lines().filter(|line| line.ends_with(':')).collect();
        let options = headings.iter().position(|heading| *heading == "Options:").unwrap();
        assert_eq!(headings[0], "Everyday use:");
        assert!(headings[options - 1].to_lowercase().ends_with("recovery:"), "{headings:?}");
    }
}

#[test]
fn the_short_help_fits_on_two_screens() {
    let mut too_long = pages();
    too_long.retain(|page| page.short.lines().count() > TWO_SCREENS);
    let lengths: Vec<_> = too_long.iter().map(|page| (&page.path, page.short.lines().count())).collect();
    assert!(lengths.is_empty(), "{lengths:?}");
}

#[test]
fn the_long_help_has_every_flag_and_the_short_help_every_required_one() {
    for page in pages() {
        let short = listed_flags(&page.short);
        let long = listed_flags(&page.long);
        for argument in page.declared.get_arguments().filter(|argument| !argument.is_hide_set()) {
            let Some(flag) = argument.get_long() else { continue };
            assert!(long.contains(&flag), "{}: {flag}", page.path);
            assert!(short.contains(&flag) || !argument.is_required_set(), "{}: {flag}", page.path);
        }
        for global in ["json", "rpc", "rpc-token-file", "rpc-ca"] {
            assert!(long.contains(&global), "{}: {global}", page.path);
        }
    }
}

#[test]
fn the_selections_for_the_short_help_name_flags_that_exist() {
    let pages = pages();
    for (path, essential) in short::ESSENTIAL {
        let listed = listed_flags(&page(&pages, path).short);
        assert!(essential.iter().all(|flag| listed.contains(flag)), "{path}: {listed:?}");
    }
    for flag in short::RARE {
        assert!(pages.iter().any(|page| listed_flags(&page.long).contains(&flag)), "{flag}");
    }
}

#[test]
fn the_short_help_has_the_rpc_option_only_where_a_node_is_queried() {
    let pages = pages();
    let shows_rpc = |path: &str| listed_flags(&page(&pages, path).short).contains(&"rpc");
    for path in ["wallet send", "chain status", "validator add", "testnet faucet", "doctor"] {
        assert!(shows_rpc(path), "{path}");
    }
    for path in ["wallet new", "wallet contact add", "chain verify", "testnet up", "init", "sim play"] {
        assert!(!shows_rpc(path), "{path}");
    }
    assert!(
        Synod::command().try_get_matches_from(["synod", "wallet", "new", "bob", "--rpc", "8545"]).is_ok()
    );
}

#[test]
fn no_line_is_too_wide_and_no_quoted_command_is_broken() {
    for page in pages() {
        for line in page.short.lines().chain(page.long.lines()) {
            assert!(line.chars().count() <= COLUMNS || line.starts_with("Usage:"), "{}: {line}", page.path);
            assert!(line.matches('`').count().is_multiple_of(2), "{}: {line}", page.path);
        }
    }
}

#[test]
fn a_shell_reads_the_same_words_from_a_wrapped_example() {
    fn shell_words(text: &str) -> String {
        text.replace("\\\n", " ").split_whitespace().collect::<Vec<_>>().join(" ")
    }
    for page in pages() {
        let declared = page.declared.get_after_help().unwrap().to_string();
        assert!(shell_words(&page.long).ends_with(&shell_words(&declared)), "{}", page.long);
    }
    let wrapped = examples::wrap_command_lines(
        "  synod contract deploy a.json --args \"My own token\" --from alice",
        40,
    );
    assert_eq!(wrapped, "  synod contract deploy a.json \\\n    --args \"My own token\" --from alice");
    assert_eq!(wrap::split_unquoted_spaces("a 'b c' d", "'"), ["a", "'b c'", "d"]);
}

#[test]
fn both_names_of_a_flag_are_accepted() {
    for (line, names) in [
        ("testnet up FLAG zab", ["--ordering", "--protocol"]),
        ("sim --seed 1 FLAG zab", ["--ordering", "--protocol"]),
        ("bench finality FLAG zab", ["--ordering", "--protocol"]),
        ("chain proof alice FLAG proof.json", ["--out", "--output"]),
        ("contract import FLAG team.json", ["--out", "--output"]),
        ("testnet up FLAG 7", ["--nodes", "--n"]),
        ("sim generals FLAG 7", ["--nodes", "--n"]),
    ] {
        for name in names {
            let line = format!("synod {}", line.replace("FLAG", name));
            assert!(Synod::command().try_get_matches_from(line.split(' ')).is_ok(), "{line}");
        }
    }
}

#[test]
fn the_help_lists_only_the_usual_name_of_a_flag() {
    for page in pages() {
        let listed = listed_flags(&page.long);
        assert!(!["protocol", "output", "n"].iter().any(|alias| listed.contains(alias)), "{}", page.path);
    }
}

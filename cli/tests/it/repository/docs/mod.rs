//! Checks the manual: its links work, its tables match the code, its commands and flags exist, and the pages
//! and headings that other files name exist.

mod operations;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

use synod_api::types::ErrorCode;
use synod_node::config::KEYS;
use synod_node::rpc::methods::Method;
use synod_node::rpc::{self, Form, Parameter, RpcLimits};
use synod_node::test_network::attack::Attack;
use synod_pool::PoolLimits;
use synod_sim::Timing;
use synod_sim::committee::models::cells;

use super::architecture::root;
use crate::support::deadline::RunInTime;

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap()
}

/// The files below a directory, without hidden directories and those that builds create.
fn files_below(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(directory).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_generated = name.starts_with('.') || name == "target" || name == "node_modules";
        if !entry.file_type().unwrap().is_dir() {
            files.push(entry.path());
        } else if !is_generated {
            files.extend(files_below(&entry.path()));
        }
    }
    files
}

fn is_markdown(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

/// The pages at the top level, and those in any directory of `docs/`.
fn pages() -> Vec<PathBuf> {
    let mut pages = files_below(&root().join("docs"));
    pages.retain(|path| is_markdown(path));
    let top = ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"];
    pages.extend(top.map(|name| root().join(name)));
    pages
}

/// The headings of a page, without their `#` signs.
fn headings(page: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(page).unwrap();
    let lines = text.lines().filter(|line| line.starts_with('#'));
    lines.map(|line| line.trim_start_matches('#').trim().to_owned()).collect()
}

/// A heading as GitHub names it in links.
fn anchor(heading: &str) -> String {
    let kept = heading.chars().filter(|letter| letter.is_alphanumeric() || matches!(letter, ' ' | '-' | '_'));
    kept.collect::<String>().trim().to_lowercase().replace(' ', "-")
}

#[test]
fn links_between_pages_resolve() {
    let mut links = 0;
    for page in pages() {
        let text = std::fs::read_to_string(&page).unwrap();
        for link in text.split("](").skip(1).map(|rest| rest.split(')').next().unwrap()) {
            if link.starts_with("http") {
                continue;
            }
            links += 1;
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.parent().unwrap().join(file) };
            assert!(target.exists(), "{}: {link} leads nowhere", page.display());
            if !heading.is_empty() {
                assert!(
                    headings(&target).iter().any(|title| anchor(title) == heading),
                    "{}: {link} names no heading",
                    page.display()
                );
            }
        }
    }
    assert!(links > 20);
}

#[test]
fn the_table_of_contents_lists_every_page() {
    let contents = read("docs/SUMMARY.md");
    for page in pages() {
        let Ok(name) = page.strip_prefix(root().join("docs")) else { continue };
        let link = format!("]({})", name.display());
        assert!(name == Path::new("SUMMARY.md") || contents.contains(&link), "docs/SUMMARY.md lacks {link}");
    }
}

/// A place in the manual that a hint, a comment or a script names.
#[derive(Debug, PartialEq)]
struct Reference {
    path: String,
    heading: Option<String>,
}

impl Reference {
    fn new(path: &str, heading: Option<&str>) -> Self {
        Self { path: path.to_owned(), heading: heading.map(str::to_owned) }
    }

    fn exists(&self) -> bool {
        let page = root().join(&self.path);
        match &self.heading {
            Some(heading) => page.is_file() && headings(&page).contains(heading),
            None => page.exists(),
        }
    }
}

/// Finds each path that starts with `docs/`, and the heading in `"Heading" in docs/page.md`. A reference may
/// continue over the lines of a comment or of a string.
fn references(source: &str) -> Vec<Reference> {
    let lines = source.lines().map(|line| line.trim_start().trim_start_matches(['/', '!', '#']));
    let text = lines.collect::<Vec<_>>().join(" ").replace(['\\', '`'], "");
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let is_in_path = |character: char| character.is_ascii_alphanumeric() || "/._-".contains(character);

    let mut found = Vec::new();
    for (start, _) in text.match_indices("docs/") {
        let (before, rest) = text.split_at(start);
        // Such a path belongs to a URL, or to another directory whose name ends in "docs".
        let path_before = before.rsplit(|character| !is_in_path(character)).next().unwrap();
        if path_before.starts_with("//") || path_before.ends_with(char::is_alphanumeric) {
            continue;
        }
        let path = rest.split(|character| !is_in_path(character)).next().unwrap();
        found.push(Reference::new(path.trim_end_matches('.'), quoted_heading(before)));
    }
    found
}

/// The heading of a text that ends in `"Heading" in `, with single or double quotes.
fn quoted_heading(text: &str) -> Option<&str> {
    let quoted = text.strip_suffix(" in ")?;
    let quote = quoted.chars().last().filter(|character| matches!(character, '"' | '\''))?;
    let (_, heading) = quoted.strip_suffix(quote)?.rsplit_once(quote)?;
    Some(heading)
}

#[test]
fn references_are_found_across_the_lines_of_comments_and_strings() {
    let source = r#"
        //! The procedure "Two
        //! words" in `docs/a.md`.
        hint("follow \"One\" in \
              docs/b-c.md");
        # See 'Three' in docs/d/e.md, ../docs/f.yml and https://example.org/docs/g.md.
    "#;
    let expected = [
        Reference::new("docs/a.md", Some("Two words")),
        Reference::new("docs/b-c.md", Some("One")),
        Reference::new("docs/d/e.md", Some("Three")),
        Reference::new("docs/f.yml", None),
    ];
    assert_eq!(references(source), expected);
}

#[test]
fn hints_comments_and_deployment_files_name_pages_and_headings_that_exist() {
    let directories = [".ci", ".github", "cli", "consensus", "docs", "ledger", "node", "testnet", "vm"];
    let mut files = vec![root().join("Cargo.toml")];
    for directory in directories {
        files.extend(files_below(&root().join(directory)));
    }
    // Pages use links instead, and this file has made-up examples.
    files.retain(|file| !is_markdown(file) && !file.ends_with("repository/docs/mod.rs"));

    let mut heading_count = 0;
    let mut broken = Vec::new();
    for file in files {
        let Ok(source) = std::fs::read_to_string(&file) else { continue };
        for reference in references(&source) {
            heading_count += usize::from(reference.heading.is_some());
            if !reference.exists() {
                broken.push(format!("{}: {reference:?}", file.display()));
            }
        }
    }
    assert!(broken.is_empty(), "the manual lacks these places:\n{}", broken.join("\n"));
    assert!(heading_count > 5);
}

/// Released binaries keep printing these names, whatever the current hints say.
#[test]
fn headings_that_released_binaries_print_still_exist() {
    let printed = [
        Reference::new("docs/recovery.md", Some("After a fork")),
        Reference::new("docs/recovery.md", Some("Members compute different hashes")),
        Reference::new("docs/chain-rules.md", Some("Worst-case block time and memory")),
    ];
    for reference in printed {
        assert!(reference.exists(), "{reference:?}");
    }
}

type Table = fn() -> String;

/// The tables between `<!-- generated: NAME -->` and `<!-- end -->`: their page, their name, and their content.
const GENERATED: [(&str, &str, Table); 11] = [
    ("docs/errors.md", "codes", failure_codes_table),
    ("docs/configuration.md", "settings", settings_table),
    ("docs/rpc.md", "methods", rpc_methods_table),
    ("docs/rpc.md", "ethereum", ethereum_methods_table),
    ("docs/rpc.md", "errors", errors_table),
    ("docs/rpc.md", "limits", limits_table),
    ("docs/models.md", "models", fault_models_table),
    ("docs/attacks.md", "attacks", attacks_table),
    ("docs/metrics.md", "metrics", operations::metrics),
    ("docs/metrics.md", "alerts", operations::alerts),
    ("docs/chain-rules.md", "rules", operations::chain_rules),
];

#[test]
fn generated_tables_match_the_code() {
    for (page, name, table) in GENERATED {
        let committed = read(page);
        let mark = format!("<!-- generated: {name} -->\n");
        let (before, rest) = committed.split_once(&mark).unwrap();
        let (_, after) = rest.split_once("<!-- end -->").unwrap();
        let current = format!("{before}{mark}{}<!-- end -->{after}", table());
        if std::env::var_os("SYNOD_REWRITE_DOCS").is_some() {
            std::fs::write(root().join(page), current).unwrap();
        } else {
            assert!(
                committed == current,
                "the table \"{name}\" in {page} is not what the code says; this rewrites it:\n\
                 SYNOD_REWRITE_DOCS=1 cargo test -p synod-cli --test it docs::generated"
            );
        }
    }
}

/// A Markdown table with these columns.
fn table<const COLUMNS: usize>(
    columns: [&str; COLUMNS],
    rows: impl IntoIterator<Item = [String; COLUMNS]>,
) -> String {
    let line = |cells: [String; COLUMNS]| format!("| {} |\n", cells.join(" | ")).replace("  ", " ");
    let head = line(columns.map(str::to_owned)) + "|" + &"---|".repeat(COLUMNS) + "\n";
    head + &rows.into_iter().map(line).collect::<String>()
}

fn inline_code(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("`{text}`") }
}

fn settings_table() -> String {
    let rows = KEYS.iter().map(|key| {
        let default = key.default_value().unwrap_or_default();
        [
            inline_code(key.name),
            inline_code(&default),
            key.meaning.to_owned(),
            inline_code(key.flag),
            inline_code(key.variable),
        ]
    });
    table(["key", "default", "meaning", "flag", "environment"], rows)
}

fn rpc_methods_table() -> String {
    method_table(rpc::methods::all())
}

fn ethereum_methods_table() -> String {
    method_table(rpc::ethereum::methods())
}

fn method_table(methods: impl Iterator<Item = &'static Method>) -> String {
    let parameter = |parameter: &Parameter| {
        let optional = if parameter.optional { "?" } else { "" };
        let bounds = match parameter.form {
            Form::Phrase(_) => String::new(),
            Form::Count { most, default: None } => format!(" (at most {})", with_thousands_separator(most)),
            Form::Count { most, default: Some(default) } => {
                format!(" ({default}, at most {})", with_thousands_separator(most))
            }
        };
        format!("`{}`{optional}{bounds}", parameter.name)
    };
    let rows = methods.map(|method| {
        let parameters: Vec<String> = method.parameters.iter().map(parameter).collect();
        [inline_code(method.name), parameters.join(", "), method.returns.to_owned()]
    });
    table(["method", "parameters", "returns"], rows)
}

fn errors_table() -> String {
    let rows = ErrorCode::ALL.iter().map(|error| [inline_code(error.as_str()), error.meaning().to_owned()]);
    table(["code", "meaning"], rows)
}

fn failure_codes_table() -> String {
    let sections = synod_api::codes::BY_TOPIC.iter().map(|(topic, codes)| {
        let rows = codes.iter().map(|(name, meaning)| [inline_code(name), (*meaning).to_owned()]);
        format!("\n## {topic}\n\n{}", table(["code", "meaning"], rows))
    });
    sections.collect()
}

fn limits_table() -> String {
    let limits = RpcLimits::default();
    let rate = limits.rate;
    let local = limits.loopback_rate;
    let over = |http, websocket| format!("{}; over WebSocket {}", format_size(http), format_size(websocket));
    let bytes = |bytes: usize| format_size(bytes as u32);
    let count = |count: usize| with_thousands_separator(count as u32);
    let seconds = |time: std::time::Duration| format!("{} s", time.as_secs());
    let rows = [
        ("request body", over(limits.body_bytes, limits.message_bytes), ""),
        ("response", over(limits.response_bytes, limits.message_response_bytes), "rpc.max_response_size"),
        ("JSON", format!("{} levels deep", limits.json_depth), ""),
        (
            "batch",
            format!("{} calls, {}", with_thousands_separator(limits.batch), seconds(limits.batch_time)),
            "rpc.max_batch",
        ),
        (
            "calls a second",
            format!(
                "{} for each address ({} at once); {} from the same machine; further calls wait",
                rate.per_second,
                with_thousands_separator(rate.burst),
                with_thousands_separator(local.per_second)
            ),
            "rpc.calls_per_second",
        ),
        (
            "calls of a WebSocket in progress",
            format!("{}, {}; further calls wait", limits.calls, format_size(2 * limits.message_bytes)),
            "rpc.max_calls",
        ),
        (
            "subscriptions of a WebSocket",
            format!(
                "{}, with {} of filters",
                with_thousands_separator(limits.subscriptions),
                bytes(limits.filter_bytes_of_one)
            ),
            "rpc.max_subscriptions",
        ),
        (
            "a filter",
            format!(
                "{} contracts or accounts, and as many values of each topic",
                count(limits.filter_values)
            ),
            "rpc.max_filter_values",
        ),
        (
            "pending transactions",
            format!(
                "{} for each account; {} in all",
                with_thousands_separator(PoolLimits::default().nonces_per_sender as u32),
                bytes(PoolLimits::default().bytes)
            ),
            "pool.max_per_account",
        ),
        ("a transaction", bytes(PoolLimits::default().transaction_bytes), ""),
        (
            "filters that are polled",
            format!(
                "{}, {}; a quarter for each other machine",
                count(limits.filters),
                bytes(limits.filter_bytes)
            ),
            "",
        ),
        (
            "connections",
            format!(
                "{}, of which {} WebSockets and {} waiting miners",
                limits.connections, limits.websockets, limits.long_polls
            ),
            "rpc.max_connections",
        ),
        (
            "connections of one remote caller",
            limits.connections_of_one.to_string(),
            "rpc.max_connections_per_caller",
        ),
        (
            "queued connections",
            format!(
                "{}, each for {}",
                with_thousands_separator(limits.queued_connections as u32),
                seconds(limits.queue_timeout)
            ),
            "rpc.max_queued_connections",
        ),
        ("explorer tabs", format!("{}, in addition to those WebSockets", limits.explorer_tabs()), ""),
        ("requests in progress", format!("{} in all", bytes(limits.bodies_bytes)), ""),
        (
            "unread answers",
            format!(
                "{} for each connection; {} in all",
                bytes(limits.output_of_one),
                bytes(limits.output_bytes)
            ),
            "",
        ),
        (
            "threads",
            format!(
                "at least {} for look-ups, {} for long reads, {} for contracts; a call waits {} for one",
                limits.readers,
                limits.readers,
                limits.executors,
                seconds(rpc::limits::THREAD_WAIT)
            ),
            "threads",
        ),
        (
            "slow clients",
            format!(
                "{} for a request's head, {} for its body; {} without reading; {} without a pong",
                seconds(limits.head_timeout),
                seconds(limits.body_timeout),
                seconds(limits.stall_timeout),
                seconds(limits.ping_timeout)
            ),
            "",
        ),
    ];
    let of_methods = rpc::limits::method_limit_descriptions()
        .into_iter()
        .map(|(what, limit)| (what, group_digits_in_text(&limit), ""));
    let rows = rows
        .into_iter()
        .chain(of_methods)
        .map(|(what, limit, key)| [what.to_owned(), limit, inline_code(key)]);
    table(["what", "limit", "setting"], rows)
}

/// The predictions of theory. In `.ci/long`, a test of the package `synod-sim` runs every cell.
fn fault_models_table() -> String {
    let all = cells();
    let rows = all.chunks(Timing::ALL.len()).map(|load| {
        let verdict = |at: usize| load[at].predicted().to_string();
        let protocol = inline_code(load[0].protocol());
        let members = load[0].load();
        [protocol, members, verdict(0), verdict(1), verdict(2), verdict(3)]
    });
    let [first, second, third, fourth] = [0, 1, 2, 3].map(|at| Timing::ALL[at].name());
    table(["protocol", "members", first, second, third, fourth], rows)
}

fn attacks_table() -> String {
    let rows = Attack::ALL.map(|attack| [inline_code(attack.name()), attack.does().to_owned()]);
    table(["kind", "what the member does"], rows)
}

/// Bytes in KiB or MiB.
fn format_size(bytes: u32) -> String {
    let kib = bytes / 1024;
    if kib.is_multiple_of(1024) { format!("{} MiB", kib / 1024) } else { format!("{kib} KiB") }
}

fn group_digits_in_text(text: &str) -> String {
    let pieces = text.as_bytes().chunk_by(|left, right| left.is_ascii_digit() == right.is_ascii_digit());
    let pieces = pieces.map(String::from_utf8_lossy);
    pieces.map(|piece| piece.parse().map_or_else(|_| piece.into_owned(), with_thousands_separator)).collect()
}

/// A number below a million with a comma before its thousands' last three digits.
fn with_thousands_separator(number: u32) -> String {
    if number < 1_000 { number.to_string() } else { format!("{},{:03}", number / 1_000, number % 1_000) }
}

#[test]
fn every_setting_names_the_flag_that_the_command_has() {
    let help = help(&["node"]);
    let section = help.split("The node:\n").nth(1).unwrap();
    let section = section.split("Global options:\n").next().unwrap();
    let flags = section.lines().filter_map(|line| line.trim_start().split(' ').next());
    let offered: BTreeSet<&str> = flags.filter(|word| word.starts_with("--")).collect();
    let named = KEYS.iter().map(|key| key.flag).filter(|flag| !flag.is_empty());
    assert_eq!(named.collect::<BTreeSet<_>>(), offered);
}

/// The commands in a page's `sh` blocks, including `no-run` ones. Continued lines are joined.
fn shell_commands(page: &str) -> Vec<String> {
    let blocks = page.split("```sh").skip(1).map(|rest| rest.split("```").next().unwrap());
    let lines = blocks.flat_map(|block| {
        let joined = block.replace("\\\n", " ");
        joined.lines().skip(1).map(|line| line.trim_start().to_owned()).collect::<Vec<_>>()
    });
    lines.filter(|line| line.starts_with("synod ")).collect()
}

#[test]
fn every_command_and_flag_in_the_manual_exists() {
    let mut seen = 0;
    for page in pages() {
        for command in shell_commands(&std::fs::read_to_string(&page).unwrap()) {
            let words: Vec<&str> = command.split_whitespace().skip(1).collect();
            // The subcommands are the first words that are neither flags, names nor values.
            let mut path = Vec::new();
            for word in &words {
                let help = help(&path);
                if !help
                    .lines()
                    .any(|line| line.strip_prefix("  ").is_some_and(|l| l.split(' ').next() == Some(word)))
                {
                    break;
                }
                path.push(*word);
            }
            assert!(!path.is_empty(), "{}: {command}", page.display());
            let help = help(&path);
            for flag in words.iter().filter(|word| word.starts_with("--")) {
                assert!(help.contains(*flag), "{}: {command}: there is no {flag}", page.display());
            }
            seen += 1;
        }
    }
    assert!(seen > 30);
}

fn help(path: &[&str]) -> String {
    static KNOWN: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());
    let ask = || {
        let output = Command::new(env!("CARGO_BIN_EXE_synod")).args(path).arg("--help").output_in_time();
        String::from_utf8(output.stdout).unwrap()
    };
    KNOWN.lock().unwrap().entry(path.join(" ")).or_insert_with(ask).clone()
}

/// At a zsh prompt, `#` starts no comment, so the comment would become arguments.
#[test]
fn no_shell_block_has_a_comment() {
    for page in pages() {
        let text = std::fs::read_to_string(&page).unwrap();
        let blocks = text.split("```sh").skip(1).map(|rest| rest.split("```").next().unwrap());
        for line in blocks.flat_map(str::lines) {
            assert!(!line.split_whitespace().any(|word| word.starts_with('#')), "{}: {line}", page.display());
        }
    }
}

//! `synod testnet logs`: prints the last lines of the nodes' logs and, with `--follow`, new lines as they are
//! written.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use synod_client::failure::Outcome;
use synod_testnet::folder::{Endpoint, read_endpoints};
use synod_testnet::network::Testnet;
use synod_testnet::process::{last_lines, log_file};

use super::leader::find_node;
use super::to_failure;
use crate::client::interrupt;
use crate::closed_stdout;
use crate::context::Context;

/// How often to check the files for new lines.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The maximum number of bytes read from a log file per poll.
const READ_LIMIT: u64 = 256 * 1024;

/// Show the last lines of the nodes' logs
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet logs node1 --lines 50\n  synod testnet logs --follow\n  synod testnet logs | grep WARN"
)]
pub(crate) struct Logs {
    /// Node whose log to show: a name such as node2, a number, or `leader` [default: all nodes]
    node: Option<String>,
    /// Number of lines to show from each log
    #[arg(long, short = 'n', default_value_t = 20)]
    lines: usize,
    /// Print new lines as they are written, until Ctrl-C
    #[arg(long, short)]
    follow: bool,
}

impl Logs {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let nodes = match &self.node {
            Some(name) => vec![find_node(name, testnet, context)?],
            None => read_endpoints(testnet.root()).map_err(to_failure)?.nodes,
        };
        if self.follow {
            // Print the existing lines first, in the same format as the lines that follow.
            let named = nodes.len() > 1;
            for node in &nodes {
                for line in last_lines(&log_file(node), self.line_limit()).lines() {
                    print_line(context, named, &node.name, line);
                }
            }
            follow_logs(&nodes, context);
            return Ok(());
        }
        let nodes = nodes
            .into_iter()
            .map(|node| NodeLog { log: last_lines(&log_file(&node), self.line_limit()), name: node.name });
        context.output.result(&LogExcerpts { nodes: nodes.collect() });
        Ok(())
    }

    fn line_limit(&self) -> usize {
        self.lines.min(100_000)
    }
}

/// The last lines of several logs.
#[derive(Serialize)]
struct LogExcerpts {
    nodes: Vec<NodeLog>,
}

#[derive(Serialize)]
struct NodeLog {
    name: String,
    log: String,
}

impl fmt::Display for LogExcerpts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for NodeLog { name, log } in &self.nodes {
            if self.nodes.len() > 1 {
                writeln!(formatter, "== {name}")?;
            }
            formatter.write_str(log)?;
        }
        Ok(())
    }
}

/// One streamed log line, with the name of the node that wrote it.
#[derive(Serialize)]
struct Line<'a> {
    name: &'a str,
    line: &'a str,
}

impl fmt::Display for Line<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}  {}", self.name, self.line)
    }
}

fn print_line(context: &Context, named: bool, name: &str, line: &str) {
    match (context.output.is_json(), named) {
        (true, _) => context.output.print_json_line(&Line { name, line }),
        (false, true) => context.output.text(&Line { name, line }.to_string()),
        (false, false) => context.output.text(line),
    }
}

fn follow_logs(nodes: &[Endpoint], context: &Context) {
    interrupt::start_catching_signals();
    closed_stdout::exit_when_stdout_closes();
    let mut tails: Vec<Tail> = nodes.iter().map(|node| Tail::at_end(log_file(node))).collect();
    while !interrupt::flag().load(Ordering::Relaxed) {
        for (node, tail) in nodes.iter().zip(&mut tails) {
            for line in tail.read_new_lines() {
                print_line(context, nodes.len() > 1, &node.name, &line);
            }
        }
        std::thread::sleep(LOOK_EVERY);
    }
}

/// The read positions in all nodes' logs, by node name. Nodes that join later are added automatically.
pub(super) struct Tails(BTreeMap<String, Tail>);

impl Tails {
    pub(super) fn at_ends(testnet: &Testnet) -> Self {
        let nodes = testnet.endpoints().into_iter().flat_map(|endpoints| endpoints.nodes);
        Self(nodes.map(|node| (node.name.clone(), Tail::at_end(log_file(&node)))).collect())
    }

    /// Prints the new lines of all logs. The command keeps running even if standard output is closed.
    pub(super) fn print_new_lines(&mut self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        for node in testnet.endpoints().iter().flat_map(|endpoints| &endpoints.nodes) {
            let at_start = || Tail { path: log_file(node), place: None, rest: Vec::new() };
            for line in &self.0.entry(node.name.clone()).or_insert_with(at_start).read_new_lines() {
                context.output.result_ignoring_closed_pipe(&Line { name: &node.name, line })?;
            }
        }
        Ok(())
    }
}

/// A reader that follows a growing log file across rotations.
struct Tail {
    path: PathBuf,
    /// The file's inode, and how far it has been read.
    place: Option<(u64, u64)>,
    /// The bytes read so far of a log line whose newline has not been read yet.
    rest: Vec<u8>,
}

impl Tail {
    fn at_end(path: PathBuf) -> Self {
        let place = path.metadata().ok().map(|metadata| (metadata.ino(), metadata.len()));
        Self { path, place, rest: Vec::new() }
    }

    /// Returns the complete lines written since the last call, or nothing if the file cannot be read.
    fn read_new_lines(&mut self) -> Vec<String> {
        let Ok(mut file) = File::open(&self.path) else { return Vec::new() };
        let Ok(metadata) = file.metadata() else { return Vec::new() };
        // A new inode or a shorter file means that the log was rotated, so start from the beginning.
        let read_to = match self.place {
            Some((inode, offset)) if inode == metadata.ino() && offset <= metadata.len() => offset,
            _ => 0,
        };
        let read = file
            .seek(SeekFrom::Start(read_to))
            .and_then(|_| file.take(READ_LIMIT).read_to_end(&mut self.rest))
            .unwrap_or_default();
        self.place = Some((metadata.ino(), read_to + read as u64));
        let whole = self.rest.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        let lines: Vec<u8> = self.rest.drain(..whole).collect();
        String::from_utf8_lossy(&lines).lines().map(str::to_owned).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::fs::OpenOptions;
    use std::io::Write;

    use super::*;

    /// Only complete lines are returned, and after a rotation the new file is read.
    #[test]
    fn a_log_is_followed_over_its_rotation() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("node.log");
        let add = |text: &str| {
            let mut file = OpenOptions::new().create(true).append(true).open(&path).unwrap();
            file.write_all(text.as_bytes()).unwrap();
        };
        add("old\n");
        let mut tail = Tail::at_end(path.clone());
        assert_eq!(tail.read_new_lines(), Vec::<String>::new());
        add("one\ntw");
        assert_eq!(tail.read_new_lines(), ["one"]);
        add("o\n");
        assert_eq!(tail.read_new_lines(), ["two"]);
        std::fs::rename(&path, folder.path().join("node.log.1")).unwrap();
        assert_eq!(tail.read_new_lines(), Vec::<String>::new());
        add("three\n");
        assert_eq!(tail.read_new_lines(), ["three"]);
    }
}

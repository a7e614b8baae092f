//! A shell into which a test pastes commands. Where zsh is installed, the shell is an interactive zsh, as on a Mac.

use std::io::{BufRead, BufReader, PipeReader, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use super::deadline::with_kill_deadline;
use super::process::Node;
use super::{find_on_path, node_environment, report_skipped};

/// The text with which the shell reports that a command has ended.
const ENDED: &str = "exit code of the pasted command:";

pub struct Shell {
    process: Node,
    output: BufReader<PipeReader>,
}

impl Shell {
    /// Opens a shell in `directory`, with `home` as `SYNOD_HOME`. `synod` is not on the `PATH`.
    pub fn open(directory: &Path, home: &Path) -> Self {
        let mut command = Command::new("/bin/sh");
        if let Some(zsh) = find_on_path("zsh") {
            command = Command::new(zsh);
            // These options keep zsh away from the terminal in which the tests run.
            command.args(["-fi", "+o", "zle", "+o", "monitor", "+o", "promptsp", "+o", "promptcr"]);
        } else {
            report_skipped("zsh is not installed, so commands are pasted into sh");
        }
        let password = home.join("password");
        std::fs::write(&password, "correct horse\n").unwrap();
        command.env_clear().env("PATH", "/usr/bin:/bin").env("PS1", "").envs(node_environment());
        command.env("SYNOD_HOME", home).env("SYNOD_PASSWORD_FILE", password).current_dir(directory);
        let (reader, writer) = std::io::pipe().unwrap();
        command.stdin(Stdio::piped()).stdout(writer.try_clone().unwrap()).stderr(writer);
        Self { process: Node(command.spawn().unwrap()), output: BufReader::new(reader) }
    }

    /// Opens a shell in `home`, with the binary under test on the `PATH`.
    pub fn with_synod(home: &Path) -> Self {
        let mut shell = Self::open(home, home);
        let directory = Path::new(env!("CARGO_BIN_EXE_synod")).parent().unwrap();
        shell.run(&format!("export PATH='{}':$PATH", directory.display()));
        shell
    }

    /// Runs a command that must succeed, and returns its output.
    #[track_caller]
    pub fn run(&mut self, command: &str) -> String {
        self.run_to_exit_code(command, 0)
    }

    /// Runs a command that must end with `code`, and returns its output.
    #[track_caller]
    pub fn run_to_exit_code(&mut self, command: &str, code: i32) -> String {
        self.paste(&format!("{command}\necho {ENDED} $?"));
        let text = self.read_until(ENDED);
        let (output, actual) = text.split_once(ENDED).unwrap();
        assert_eq!(actual.trim(), code.to_string(), "{command}\n{output}");
        output.to_owned()
    }

    /// Replaces the shell with a command that runs until this value is dropped. Returns the command's output up to
    /// the line that contains `awaited`.
    #[track_caller]
    pub fn run_in_foreground(&mut self, command: &str, awaited: &str) -> String {
        self.paste(&format!("exec {command}"));
        self.read_until(awaited)
    }

    /// Returns the further output up to the line that contains `awaited`.
    #[track_caller]
    pub fn read_until(&mut self, awaited: &str) -> String {
        let mut text = String::new();
        with_kill_deadline(self.process.0.id(), || {
            while !text.contains(awaited) {
                assert_ne!(self.output.read_line(&mut text).unwrap(), 0, "no {awaited:?} in:\n{text}");
            }
        });
        text
    }

    fn paste(&mut self, text: &str) {
        writeln!(self.process.0.stdin.as_ref().unwrap(), "{text}").unwrap();
    }
}

/// Returns the first command in `output` that begins with `start`.
#[track_caller]
pub fn printed_command<'a>(output: &'a str, start: &str) -> &'a str {
    let at = output.find(start).unwrap_or_else(|| panic!("no {start:?} in:\n{output}"));
    output[at..].split(['`', '\n']).next().unwrap()
}

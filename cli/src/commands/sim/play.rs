//! `synod sim play`: serves the playground, or marks a puzzle's solution without a browser.

mod catalogue;
mod mark_sheet;
mod marking;
mod routes;
mod server;

use std::fmt;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_sim::scene::{PUZZLES, Puzzle, SCENES};

use self::catalogue::{Catalogue, parse_puzzle};
use super::show::{Script, read_script_file};
use crate::context::Context;
use crate::output::escape_and_truncate;

/// Attack the real consensus code by hand in a browser, and solve puzzles
///
/// This command serves the playground on this machine until you press Ctrl-C, and needs no test network. You play
/// the network and the traitors: you deliver or drop each message, fire timeouts, and crash members. To write a
/// puzzle, print a built-in one with --script, edit it, and pass the file instead of a name.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod sim play\n  synod sim play lost-disk\n  synod sim play lost-disk --check moves.txt\n  synod sim play lost-disk --script > mine.puzzle\n  synod sim play mine.puzzle --check\n  synod sim play mine.puzzle --check homework/*.txt"
)]
pub(super) struct Play {
    /// Puzzle or scene to open: a built-in name, or a file [default: the list of all]
    #[arg(value_name = "NAME|FILE")]
    puzzle: Option<String>,
    /// Further files of moves to mark with --check. The result has one row for each file
    #[arg(value_name = "SOLUTION", requires = "check", conflicts_with_all = ["port", "script"])]
    solutions: Vec<PathBuf>,
    /// Port to listen on; 0 picks a free port [default: 8700, or a free port if that is taken]
    #[arg(long, conflicts_with_all = ["check", "script"])]
    port: Option<u16>,
    /// Mark the moves in this file, and exit with 0 only if they solve the puzzle; - reads standard input.
    /// Without a file, check the puzzle's own solution and companion scene
    #[arg(long, value_name = "SOLUTION", requires = "puzzle")]
    check: Option<Option<PathBuf>>,
    /// Print the puzzle's file, including its solution
    #[arg(long, requires = "puzzle", conflicts_with = "check")]
    script: bool,
}

impl Play {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let Some(name) = &self.puzzle else { return self.serve(Catalogue::built_in()?, "", context) };
        let mut solutions: Vec<&Path> = self.check.iter().flatten().map(PathBuf::as_path).collect();
        solutions.extend(self.solutions.iter().map(PathBuf::as_path));
        let inputs = solutions.iter().copied().chain([Path::new(name)]);
        if inputs.filter(|path| *path == Path::new("-")).count() > 1 {
            return Err(Failure::usage(codes::SCENE, "two files cannot both come from standard input")
                .hint("save one of them in a file"));
        }
        let script = find_script(name, context)?;
        if self.script {
            context.output.result(&Script { name, script });
            return Ok(());
        }
        if self.check.is_some() {
            if !solutions.is_empty() && !Puzzle::is_puzzle(&script) {
                return Err(Failure::usage(
                    codes::SCENE,
                    format!("{} is not a puzzle: it has no goal", escape_and_truncate(name)),
                )
                .hint("name the puzzle first, as in `synod sim play mine.puzzle --check moves.txt`"));
            }
            let puzzle = parse_puzzle(name, &script)?;
            return match solutions[..] {
                [] => marking::mark(&puzzle, None, context),
                [solution] => marking::mark(&puzzle, Some(solution), context),
                _ => mark_sheet::mark_all(&puzzle, &solutions, context),
            };
        }
        let mut catalogue = Catalogue::built_in()?;
        let fragment = catalogue.add_script(name, script, context)?;
        self.serve(catalogue, &fragment, context)
    }

    fn serve(&self, catalogue: Catalogue, fragment: &str, context: &Context) -> Outcome<()> {
        let listener = server::listen(self.port)?;
        let system = |error: std::io::Error| {
            Failure::failed(codes::SYSTEM, format!("the playground cannot run: {error}"))
        };
        let url = format!("http://{}/{fragment}", listener.local_addr().map_err(system)?);
        context.output.result_ignoring_closed_pipe(&PlaygroundAddress { url })?;
        server::serve(listener, catalogue).map_err(system)
    }
}

/// Returns the text of a built-in puzzle or scene, or of a file.
fn find_script(name: &str, context: &Context) -> Outcome<String> {
    if let Some(built_in) = PUZZLES.iter().chain(SCENES).find(|known| known.name.eq_ignore_ascii_case(name)) {
        return prefer_puzzle_file(name, built_in.script, context);
    }
    if name != "-" && !Path::new(name).exists() {
        let names: Vec<&str> = PUZZLES.iter().map(|puzzle| puzzle.name).collect();
        return Err(Failure::usage(
            codes::SCENE,
            format!("{} is not a puzzle, a scene or a file", escape_and_truncate(name)),
        )
        .hint(format!("the puzzles are {}", names.join(", "))));
    }
    read_script_file(Path::new(name))
}

/// Returns the puzzle in the file `name` if there is one, and otherwise the built-in script of that name. Homework
/// would otherwise be marked against goals that the teacher has changed.
fn prefer_puzzle_file(name: &str, built_in: &str, context: &Context) -> Outcome<String> {
    let path = Path::new(name);
    if !path.is_file() {
        return Ok(built_in.to_owned());
    }

    let script = read_script_file(path)?;
    if Puzzle::is_puzzle(&script) {
        context.output.note(format!("using the file ./{name}, and not the built-in {name}"));
        return Ok(script);
    }
    // In `synod sim play NAME --script > NAME`, the shell has just created an empty file.
    if !script.is_empty() {
        context.output.warning(format!(
            "using the built-in {name}, because the file of that name is not a puzzle; write ./{name} to open the file"
        ));
    }
    Ok(built_in.to_owned())
}

#[derive(Serialize)]
struct PlaygroundAddress {
    url: String,
}

impl fmt::Display for PlaygroundAddress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Open the playground at {}\nPress Ctrl-C to stop it.", self.url)
    }
}

//! `synod sim show`: plays a scene (a scripted exchange of a protocol's messages), and prints or draws the
//! result.

mod diagram;
mod pictures;
pub(super) mod player;

use std::fmt;
use std::path::Path;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::read;
use synod_sim::scene::{self, PUZZLES, SCENES, ScriptError, Story};

pub(super) use self::pictures::Pictures;
use super::{mutant_names, violation_failure, with_mutant};
use crate::context::Context;
use crate::output::escape_and_truncate;

/// The maximum size, in bytes, of a scene, a puzzle or a solution.
pub(super) const SCRIPT_LIMIT: usize = 64 << 10;
/// The column at which the text output of `synod sim show` wraps.
const WIDTH: usize = 100;

/// Play a scripted scene of one protocol on the real consensus code, message by message
///
/// Without a name, this command lists the built-in scenes. A scene is a short script that says which messages
/// arrive, which are lost, and which members crash or misbehave. To write your own, print a scene with
/// --script, edit it, and pass the file instead of a name.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod sim show\n  synod sim show paxos-leader-dies\n  synod sim show pbft --svg pbft.svg\n  synod sim show --html course.html\n  synod sim show paxos --script > mine.scene\n  synod sim show mine.scene"
)]
pub(super) struct Show {
    /// Name of a built-in scene, or a script file; - reads the script from standard input
    #[arg(value_name = "NAME|FILE")]
    scene: Option<String>,
    /// Print the scene's script instead of playing it
    #[arg(long, requires = "scene", conflicts_with_all = ["svg", "html", "all", "mutant"])]
    script: bool,
    #[command(flatten)]
    pictures: Pictures,
    /// Play with this mutant, a deliberate bug (needs a binary built with the feature `mutants`)
    #[arg(long, value_name = "ID", requires = "scene")]
    mutant: Option<String>,
}

impl Show {
    /// Plays the selected scene (a scripted exchange of protocol messages), or lists all scenes.
    ///
    /// # Errors
    /// Fails with exit code 2 if a script line cannot be played, and with 7 if an `expect` line of a built-in
    /// scene does not hold.
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let Some(name) = &self.scene else { return self.list_scenes(context) };
        mutant_names::check(self.mutant.as_deref())?;
        let known = SCENES.iter().find(|scene| scene.name.eq_ignore_ascii_case(name));
        let script = known.map_or_else(|| read_script(name), |scene| Ok(scene.script.to_owned()))?;
        if self.script {
            context.output.result(&Script { name, script });
            return Ok(());
        }
        self.pictures.refuse_overwriting_script(Path::new(name))?;
        let file_name = Path::new(name).file_name().map_or(name.into(), |name| name.to_string_lossy());
        let (story, error) =
            with_mutant(self.mutant.as_deref(), || scene::play(&file_name, &script, self.pictures.all));
        warn_about_expectations(name, &story, context);
        if let Some(error) = error {
            // Print the steps before the failing line, so that the script's author sees the state at that
            // point.
            if !context.output.is_json() && !story.acts.is_empty() {
                context.output.result(&StoryText { story: &story, is_whole: false });
            }
            return Err(script_failure(name, &error));
        }
        self.pictures.draw(std::slice::from_ref(&story), context)?;
        context.output.result(&StoryText { story: &story, is_whole: true });
        match story.unmet.first() {
            Some(first) if known.is_some() => Err(violation_failure(story.unmet.len(), first)),
            _ => Ok(()),
        }
    }

    fn list_scenes(&self, context: &Context) -> Outcome<()> {
        if self.pictures.svg.is_some() {
            let hint =
                "name a scene, as in `synod sim show paxos --svg paxos.svg`, or use --html for all scenes";
            return Err(Failure::usage(codes::SCENE, "a diagram shows one scene").hint(hint));
        }
        if self.pictures.html.is_some() {
            let play = |scene: &scene::Scene| match scene::play(scene.name, scene.script, self.pictures.all) {
                (story, None) => Ok(Story { subject: Some(scene.subject), ..story }),
                (_, Some(error)) => Err(script_failure(scene.name, &error)),
            };
            self.pictures.draw(&SCENES.iter().map(play).collect::<Outcome<Vec<_>>>()?, context)?;
        }
        let listed = SCENES.iter().map(|it| Listed { subject: it.subject, name: it.name, title: it.title() });
        context.output.result(&List { scenes: listed.collect() });
        Ok(())
    }
}

fn read_script(name: &str) -> Outcome<String> {
    if name != "-" && !Path::new(name).exists() {
        if PUZZLES.iter().any(|puzzle| puzzle.name == name) {
            return Err(Failure::usage(codes::SCENE, format!("{name} is a puzzle, not a scene"))
                .hint(format!("open it with `synod sim play {name}`")));
        }
        let stem = name.split(['-', '_', ' ']).next().unwrap_or_default().to_lowercase();
        let near: Vec<&str> = SCENES.iter().map(|it| it.name).filter(|it| it.contains(&stem)).collect();
        let near = if near.is_empty() { String::new() } else { format!("there are {}; ", near.join(", ")) };
        return Err(Failure::usage(
            codes::SCENE,
            format!("{} is neither a scene nor a file", escape_and_truncate(name)),
        )
        .hint(format!("{near}`synod sim show` lists all scenes")));
    }
    read_script_file(Path::new(name))
}

pub(super) fn read_script_file(path: &Path) -> Outcome<String> {
    Ok(normalise_script(&read::read_input(path, SCRIPT_LIMIT)?))
}

/// Normalises a script's line ends, and removes the invisible characters that editors and web pages add.
pub(super) fn normalise_script(text: &str) -> String {
    text.replace("\r\n", "\n").split(['\n', '\r']).map(read::plain).collect::<Vec<_>>().join("\n")
}

pub(super) fn script_failure(name: &str, error: &ScriptError) -> Failure {
    let reason: String = error.reason.chars().take(3 * WIDTH).collect();
    let failure = Failure::usage(codes::SCENE, format!("{name}, line {}: {reason}", error.line))
        .details(serde_json::json!({"line": error.line, "possible": error.possible}));
    with_possible_moves(failure, error)
}

/// Warns about the `expect` lines that test nothing.
pub(super) fn warn_about_expectations(name: &str, story: &Story, context: &Context) {
    for warning in &story.warnings {
        let warning: String = warning.chars().take(3 * WIDTH).collect();
        context.output.warning(format!("{name}, {warning}"));
    }
}

/// Adds a hint that lists the moves which could replace a rejected line.
pub(super) fn with_possible_moves(failure: Failure, error: &ScriptError) -> Failure {
    match error.possible.join("\n  ").as_str() {
        "" => failure.hint("nothing more can happen here"),
        possible => failure.hint(format!("this could happen instead:\n  {possible}")),
    }
}

/// Wraps text to at most `width` characters per line. Only words that are longer than a line are split.
fn wrap_lines(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        for piece in word.chars().collect::<Vec<_>>().chunks(width) {
            match lines.last_mut().filter(|line| line.chars().count() + piece.len() < width) {
                Some(line) => line.extend([' '].iter().chain(piece)),
                None => lines.push(piece.iter().collect()),
            }
        }
    }
    lines
}

#[derive(Serialize)]
struct List {
    scenes: Vec<Listed>,
}

#[derive(Serialize)]
struct Listed {
    subject: &'static str,
    name: &'static str,
    title: &'static str,
}

impl fmt::Display for List {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for scenes in self.scenes.chunk_by(|scene, next| scene.subject == next.subject) {
            writeln!(formatter, "{}", scenes[0].subject)?;
            scenes.iter().try_for_each(|scene| writeln!(formatter, "  {:<22}{}", scene.name, scene.title))?;
        }
        write!(
            formatter,
            "\nPlay a scene with `synod sim show NAME`. `--html FILE` writes a player for the browser.\n\
             To make the moves yourself and solve puzzles, run `synod sim play`."
        )
    }
}

#[derive(Serialize)]
pub(super) struct Script<'a> {
    pub(super) name: &'a str,
    pub(super) script: String,
}

impl fmt::Display for Script<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.script)
    }
}

#[derive(Serialize)]
struct StoryText<'a> {
    #[serde(flatten)]
    story: &'a Story,
    /// True if the script was played to its end.
    #[serde(skip)]
    is_whole: bool,
}

/// Writes `text` with a hanging indent: the first line starts with `first`, and later lines with `indent`
/// spaces.
fn write_with_hanging_indent(
    formatter: &mut fmt::Formatter<'_>,
    first: &str,
    indent: usize,
    text: &str,
) -> fmt::Result {
    let mut before = first.to_owned();
    let width =
        crate::wrap::terminal_columns(std::io::stdout()).map_or(WIDTH, |columns| columns.clamp(20, WIDTH));
    for line in wrap_lines(text, width - indent) {
        writeln!(formatter, "{before}{line}")?;
        before = " ".repeat(indent);
    }
    Ok(())
}

impl fmt::Display for StoryText<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { story, is_whole } = self;
        write_with_hanging_indent(formatter, "", 0, &story.title)?;
        let mut number = 0;
        for act in &story.acts {
            write_with_hanging_indent(
                formatter,
                "\n",
                0,
                &format!("[{}: {}]", act.protocol, act.cast.join(", ")),
            )?;
            for step in &act.steps {
                write_with_hanging_indent(formatter, "\n", 0, &step.note)?;
                number += usize::from(!step.narration.is_empty());
                let mut first = format!("{number:>3}  ");
                for paragraph in &step.narration {
                    write_with_hanging_indent(
                        formatter,
                        &std::mem::replace(&mut first, " ".repeat(5)),
                        9,
                        &paragraph.head,
                    )?;
                    for line in &paragraph.lines {
                        let indent = if line.starts_with("because") { 9 } else { 7 };
                        write_with_hanging_indent(formatter, &" ".repeat(indent), 9, line)?;
                    }
                }
            }
            write_with_hanging_indent(
                formatter,
                if *is_whole { "\nresult  " } else { "\nso far  " },
                8,
                &act.result,
            )?;
            act.advice
                .iter()
                .try_for_each(|advice| write_with_hanging_indent(formatter, "note    ", 8, advice))?;
        }
        story
            .unmet
            .iter()
            .try_for_each(|unmet| write_with_hanging_indent(formatter, "OTHER   ", 8, unmet))?;
        if *is_whole && story.unmet.is_empty() {
            write_with_hanging_indent(formatter, "shows   ", 8, &story.shows)
        } else {
            Ok(())
        }
    }
}

//! `synod sim show`: tells a scene, and draws it.

mod diagram;
mod pictures;

use std::fmt;
use std::path::Path;

use clap::Args;
use serde::Serialize;
use synod_consensus::sim::scene::{self, Refusal, SCENES, Story};
use synod_files::read;

pub(super) use self::pictures::Pictures;
use super::{no_mutants, violated, with_mutant};
use crate::context::Context;
use crate::failure::{Failure, Outcome};
use crate::output::briefly;

/// The longest script that is read.
const SCRIPT_LIMIT: usize = 64 << 10;
/// The width of the text.
const WIDTH: usize = 100;

/// Tell a scene: one protocol on the nodes' own code, message by message
///
/// Without a name, this lists the scenes. A scene is a short script that says which messages arrive, which are lost,
/// and who crashes or lies. Print one with --script, change it, and give the file in place of the name.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod sim show\n  synod sim show paxos-leader-dies\n  synod sim show pbft --svg pbft.svg\n  synod sim show --html course.html\n  synod sim show paxos --script > mine.scene\n  synod sim show mine.scene"
)]
pub(super) struct Show {
    /// A scene's name, or a file with a script; - reads it from standard input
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
    /// Runs it.
    ///
    /// # Errors
    /// Exit code 2 for a line that cannot be played, and 7 if one of Synod's own scenes does not show its point.
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let Some(name) = &self.scene else { return self.list(context) };
        if self.mutant.is_some() && !cfg!(feature = "mutants") {
            return Err(no_mutants());
        }
        let known = SCENES.iter().find(|scene| scene.name.eq_ignore_ascii_case(name));
        let script = known.map_or_else(|| read_script(name), |scene| Ok(scene.script.to_owned()))?;
        if self.script {
            context.output.result(&Script { name, script });
            return Ok(());
        }
        self.pictures.spare(Path::new(name))?;
        let file_name = Path::new(name).file_name().map_or(name.into(), |name| name.to_string_lossy());
        let (story, refusal) =
            with_mutant(self.mutant.as_deref(), || scene::play(&file_name, &script, self.pictures.all));
        if let Some(refusal) = refusal {
            if !context.output.is_json() && !story.acts.is_empty() {
                context.output.result(&Told { story: &story, is_whole: false });
            }
            return Err(refused(name, &refusal));
        }
        self.pictures.draw(std::slice::from_ref(&story), context)?;
        context.output.result(&Told { story: &story, is_whole: true });
        match story.unmet.first() {
            Some(first) if known.is_some() => Err(violated(story.unmet.len(), first)),
            _ => Ok(()),
        }
    }

    fn list(&self, context: &Context) -> Outcome<()> {
        if self.pictures.svg.is_some() {
            let hint = "name one: synod sim show paxos --svg paxos.svg; --html takes all scenes";
            return Err(Failure::usage("scene", "a diagram shows one scene").hint(hint));
        }
        if self.pictures.html.is_some() {
            let play = |scene: &scene::Scene| match scene::play(scene.name, scene.script, self.pictures.all) {
                (story, None) => Ok(Story { subject: Some(scene.subject), ..story }),
                (_, Some(refusal)) => Err(refused(scene.name, &refusal)),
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
        let stem = name.split(['-', '_', ' ']).next().unwrap_or_default().to_lowercase();
        let near: Vec<&str> = SCENES.iter().map(|it| it.name).filter(|it| it.contains(&stem)).collect();
        let near = if near.is_empty() { String::new() } else { format!("there are {}; ", near.join(", ")) };
        return Err(Failure::usage("scene", format!("{} is neither a scene nor a file", briefly(name)))
            .hint(format!("{near}`synod sim show` lists all scenes")));
    }
    let text = read::read_input(Path::new(name), SCRIPT_LIMIT)?;
    Ok(text.replace("\r\n", "\n").split(['\n', '\r']).map(read::plain).collect::<Vec<_>>().join("\n"))
}

fn refused(name: &str, refusal: &Refusal) -> Failure {
    let reason: String = refusal.reason.chars().take(3 * WIDTH).collect();
    let failure = Failure::usage("scene", format!("{name}, line {}: {reason}", refusal.line))
        .details(serde_json::json!({"line": refusal.line, "possible": refusal.possible}));
    match refusal.possible.join("\n  ").as_str() {
        "" => failure.hint("nothing more can happen here"),
        possible => failure.hint(format!("this could happen instead:\n  {possible}")),
    }
}

/// Breaks a text into lines of at most `width` characters, between words where there are any.
fn wrapped(text: &str, width: usize) -> Vec<String> {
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
        for scenes in self.scenes.chunk_by(|one, next| one.subject == next.subject) {
            writeln!(formatter, "{}", scenes[0].subject)?;
            scenes.iter().try_for_each(|scene| writeln!(formatter, "  {:<22}{}", scene.name, scene.title))?;
        }
        write!(formatter, "\n`synod sim show NAME` tells one. `--html FILE` writes a player.")
    }
}

#[derive(Serialize)]
struct Script<'a> {
    name: &'a str,
    script: String,
}

impl fmt::Display for Script<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.script)
    }
}

#[derive(Serialize)]
struct Told<'a> {
    #[serde(flatten)]
    story: &'a Story,
    /// Whether the script was played to its end.
    #[serde(skip)]
    is_whole: bool,
}

/// Writes a text after `first`, and its further lines after `indent` spaces.
fn hang(formatter: &mut fmt::Formatter<'_>, first: &str, indent: usize, text: &str) -> fmt::Result {
    let mut before = first.to_owned();
    for line in wrapped(text, WIDTH - indent) {
        writeln!(formatter, "{before}{line}")?;
        before = " ".repeat(indent);
    }
    Ok(())
}

impl fmt::Display for Told<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { story, is_whole } = self;
        hang(formatter, "", 0, &story.title)?;
        let mut number = 0;
        for act in &story.acts {
            hang(formatter, "\n", 0, &format!("[{}: {}]", act.protocol, act.cast.join(", ")))?;
            for step in &act.steps {
                hang(formatter, "\n", 0, &step.note)?;
                number += usize::from(!step.told.is_empty());
                let mut first = format!("{number:>3}  ");
                for paragraph in &step.told {
                    hang(formatter, &std::mem::replace(&mut first, " ".repeat(5)), 9, &paragraph.head)?;
                    for line in &paragraph.lines {
                        let indent = if line.starts_with("because") { 9 } else { 7 };
                        hang(formatter, &" ".repeat(indent), 9, line)?;
                    }
                }
            }
            hang(formatter, if *is_whole { "\nresult  " } else { "\nso far  " }, 8, &act.result)?;
        }
        story.unmet.iter().try_for_each(|unmet| hang(formatter, "OTHER   ", 8, unmet))?;
        if *is_whole && story.unmet.is_empty() {
            hang(formatter, "shows   ", 8, &story.shows)
        } else {
            Ok(())
        }
    }
}

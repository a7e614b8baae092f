//! Holds the puzzles and scenes that the playground offers. They are read once, before the server starts, so no
//! request can make the server open a file.

use std::path::Path;

use serde_json::{Value, json};
use synod_client::failure::Outcome;
use synod_sim::scene::{self, PUZZLES, Puzzle, SCENES};

use crate::commands::sim::show::{script_failure, warn_about_expectations};
use crate::context::Context;

/// The subject under which a file from the command line is listed.
const OWN_SUBJECT: &str = "your file";

pub(super) struct Catalogue {
    /// Each puzzle with its subject.
    puzzles: Vec<(&'static str, Puzzle)>,
    scenes: Vec<ListedScene>,
}

#[derive(serde::Serialize)]
struct ListedScene {
    subject: &'static str,
    name: String,
    title: String,
    script: String,
}

impl Catalogue {
    pub(super) fn built_in() -> Outcome<Self> {
        let mut puzzles = Vec::new();
        for file in PUZZLES {
            let puzzle = parse_puzzle(file.name, file.script)?;
            puzzles.push((file.subject, puzzle));
        }
        let scenes = SCENES.iter().map(|scene| ListedScene {
            subject: scene.subject,
            name: scene.name.to_owned(),
            title: scene.title().to_owned(),
            script: scene.script.to_owned(),
        });
        Ok(Self { puzzles, scenes: scenes.collect() })
    }

    /// Adds a puzzle or a scene unless it is built in, and returns the URL fragment that opens it.
    pub(super) fn add_script(&mut self, path: &str, script: String, context: &Context) -> Outcome<String> {
        let kind = if Puzzle::is_puzzle(&script) { "puzzle" } else { "scene" };
        if let Some(built_in) = PUZZLES.iter().chain(SCENES).find(|known| known.script == script) {
            return Ok(format!("#{kind}={}", built_in.name));
        }
        let file_name = Path::new(path).file_name().unwrap_or_default().to_string_lossy();
        let name = file_name.replace(|letter: char| !letter.is_ascii_alphanumeric() && letter != '.', "-");
        let fragment = format!("#{kind}={name}");
        if Puzzle::is_puzzle(&script) {
            let mut puzzle = parse_puzzle(path, &script)?;
            // A URL names only one puzzle, so the file replaces a built-in puzzle of the same name.
            self.puzzles.retain(|(_, built_in)| built_in.name != name);
            puzzle.name = name;
            self.puzzles.insert(0, (OWN_SUBJECT, puzzle));
        } else {
            let position = scene::position(&name, &script);
            if let Some(error) = &position.refusal {
                return Err(script_failure(path, error));
            }
            warn_about_expectations(path, &position.story, context);
            self.scenes
                .insert(0, ListedScene { subject: OWN_SUBJECT, name, title: position.story.title, script });
        }
        Ok(fragment)
    }

    pub(super) fn puzzle(&self, name: &str) -> Option<&Puzzle> {
        self.puzzles.iter().map(|(_, puzzle)| puzzle).find(|puzzle| puzzle.name == name)
    }

    pub(super) fn to_json(&self) -> Value {
        let describe = |(subject, puzzle): &(&str, Puzzle)| {
            json!({
                "subject": subject,
                "name": puzzle.name,
                "title": puzzle.title,
                "task": puzzle.task,
                "hints": puzzle.hints,
                "lesson": puzzle.lesson,
                "solution": puzzle.solution(),
                "companion": puzzle.companion(),
            })
        };
        json!({
            "puzzles": self.puzzles.iter().map(describe).collect::<Vec<_>>(),
            "scenes": self.scenes,
            "protocols": scene::protocol_names().collect::<Vec<_>>(),
        })
    }
}

pub(super) fn parse_puzzle(name: &str, text: &str) -> Outcome<Puzzle> {
    Puzzle::parse(name, text).map_err(|error| {
        let failure = script_failure(name, &error);
        if error.possible.is_empty() {
            return failure.hint("`synod sim play lost-disk --script` prints an example of a puzzle");
        }
        failure
    })
}

//! The flags that draw a story, and the page with the player.

use std::path::{Path, PathBuf};

use clap::Args;
use synod_consensus::sim::Report;
use synod_consensus::sim::scene::Story;

use super::diagram;
use crate::context::Context;
use crate::failure::{Failure, Outcome};

#[derive(Debug, Args)]
pub(in crate::commands::sim) struct Pictures {
    /// Draw it as a sequence diagram
    #[arg(long, value_name = "FILE")]
    pub(super) svg: Option<PathBuf>,
    /// Write a page that plays it in a browser, without a server
    #[arg(long, value_name = "FILE")]
    pub(super) html: Option<PathBuf>,
    /// Include the housekeeping: heartbeats, attestations, repetitions
    #[arg(long)]
    pub(super) all: bool,
}

impl Pictures {
    pub(in crate::commands::sim) fn are_wanted(&self) -> bool {
        self.svg.is_some() || self.html.is_some()
    }

    /// Refuses the flags where nothing is drawn. `is_one_run`: the command shows a single run.
    pub(in crate::commands::sim) fn check(&self, is_one_run: bool) -> Outcome<()> {
        if self.are_wanted() && !is_one_run {
            return Err(Failure::usage("seed", "--svg and --html draw one run: give --seed N"));
        }
        if self.all && !self.are_wanted() {
            return Err(Failure::usage("all", "--all belongs to --svg and --html; a trace has every event"));
        }
        Ok(())
    }

    /// Refuses to draw over the script.
    pub(super) fn spare(&self, script: &Path) -> Outcome<()> {
        let Ok(script) = script.canonicalize() else { return Ok(()) };
        match self.svg.iter().chain(&self.html).find(|path| path.canonicalize().is_ok_and(|it| it == script))
        {
            Some(path) => Err(Failure::usage("file", format!("{} is the script itself", path.display()))),
            None => Ok(()),
        }
    }

    /// Draws a run that has a trace.
    pub(in crate::commands::sim) fn draw_run(&self, report: &Report, context: &Context) -> Outcome<()> {
        if self.are_wanted() { self.draw(&[Story::of_run(report, self.all)], context) } else { Ok(()) }
    }

    /// The page has all stories, and the diagram the first.
    pub(super) fn draw(&self, stories: &[Story], context: &Context) -> Outcome<()> {
        if self.svg.is_some() && self.svg == self.html {
            return Err(Failure::usage("file", "--svg and --html need two files"));
        }
        let svg = self.svg.iter().map(|path| (path, diagram::draw(&stories[0])));
        for (path, text) in svg.chain(self.html.iter().map(|path| (path, page(stories)))) {
            synod_files::write::replace(path, text.as_bytes())
                .map_err(|error| Failure::file(path, &error))?;
            context.output.note(format_args!("wrote {}", path.display()));
        }
        Ok(())
    }
}

/// The stories come last, so that no text in them is taken for a placeholder.
fn page(stories: &[Story]) -> String {
    let stories = serde_json::to_string(stories).expect("stories serialize").replace('<', "\\u003c");
    include_str!("player.html")
        .replace("/* style */", include_str!("player.css"))
        .replace("/* player */", include_str!("player.js"))
        .replace("/* stories */", &stories)
}

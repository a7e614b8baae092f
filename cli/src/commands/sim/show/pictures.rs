//! The `--svg` and `--html` flags, which render a scene or a simulator run as a sequence diagram or as an
//! interactive web page.

use std::path::{Path, PathBuf};

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_sim::Report;
use synod_sim::scene::Story;

use super::{diagram, player};
use crate::context::Context;
use crate::output_file::OutputKind;

const DIAGRAM_FILE: OutputKind = OutputKind {
    flag: "--svg",
    name: "a diagram of synod",
    is_own: |text| text.starts_with("<svg ") && text.contains("\n<rect class=\"paper\" "),
};
const PAGE_FILE: OutputKind = OutputKind {
    flag: "--html",
    name: "a page of synod",
    is_own: |text| include_str!("player.html").lines().take(6).eq(text.lines().take(6)),
};

#[derive(Debug, Args)]
pub(in crate::commands::sim) struct Pictures {
    /// Write a sequence diagram to this SVG file
    #[arg(long, value_name = "FILE")]
    pub(super) svg: Option<PathBuf>,
    /// Write a self-contained HTML page that replays the events in a browser
    #[arg(long, value_name = "FILE")]
    pub(super) html: Option<PathBuf>,
    /// Include housekeeping messages: heartbeats, attestations and retransmissions
    #[arg(long)]
    pub(super) all: bool,
}

impl Pictures {
    pub(in crate::commands::sim) fn are_wanted(&self) -> bool {
        self.svg.is_some() || self.html.is_some()
    }

    /// Rejects `--svg` and `--html` unless the command runs a single simulation (`is_one_run`). Also rejects
    /// `--all` without one of those two flags.
    pub(in crate::commands::sim) fn check(&self, is_one_run: bool) -> Outcome<()> {
        if self.are_wanted() && !is_one_run {
            return Err(Failure::usage(codes::SEED, "--svg and --html draw one run: give --seed N"));
        }
        if self.all && !self.are_wanted() {
            return Err(Failure::usage(
                codes::ALL,
                "--all requires --svg or --html; a trace always includes every event",
            ));
        }
        Ok(())
    }

    /// Fails if `--svg` or `--html` would overwrite the scene's script file.
    pub(super) fn refuse_overwriting_script(&self, script: &Path) -> Outcome<()> {
        let Ok(script) = script.canonicalize() else { return Ok(()) };
        match self.svg.iter().chain(&self.html).find(|path| path.canonicalize().is_ok_and(|it| it == script))
        {
            Some(path) => {
                Err(Failure::usage(codes::FILE, format!("{} is the script itself", path.display())))
            }
            None => Ok(()),
        }
    }

    /// Draws a simulator run if `--svg` or `--html` was given. The report must include a trace.
    pub(in crate::commands::sim) fn draw_run(&self, report: &Report, context: &Context) -> Outcome<()> {
        if self.are_wanted() { self.draw(&[Story::of_run(report, self.all)], context) } else { Ok(()) }
    }

    /// Writes the files that `--html` and `--svg` request. Each of `stories` is the recorded events of one
    /// simulation. The HTML page contains all of them, and the SVG diagram only the first.
    pub(super) fn draw(&self, stories: &[Story], context: &Context) -> Outcome<()> {
        if self.svg.is_some() && self.svg == self.html {
            return Err(Failure::usage(codes::FILE, "--svg and --html need two files"));
        }
        let svg = self.svg.iter().map(|path| (DIAGRAM_FILE, path, diagram::draw(&stories[0])));
        let html = self.html.iter().map(|path| (PAGE_FILE, path, player::standalone_page(stories)));
        for (kind, path, text) in svg.chain(html) {
            kind.write(path, &text)?;
            context.output.note(format_args!("wrote {}", path.display()));
        }
        Ok(())
    }
}

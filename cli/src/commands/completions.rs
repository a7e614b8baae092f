//! `synod completions`: prints a shell completion script.

use clap::{Args, Command};
use clap_complete::Shell;
use synod_client::failure::Outcome;

use crate::context::Context;

/// Print the completion script for a shell
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  source <(synod completions bash)\n  synod completions fish > ~/.config/fish/completions/synod.fish"
)]
pub(crate) struct Completions {
    /// Shell to generate the script for
    #[arg(ignore_case = true)]
    shell: Shell,
}

impl Completions {
    /// Prints the completion script.
    ///
    /// # Errors
    /// Never fails at present.
    pub(crate) fn run(self, mut command: Command, context: &Context) -> Outcome<()> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut command, "synod", &mut script);
        context.output.text(&String::from_utf8_lossy(&script));
        Ok(())
    }
}

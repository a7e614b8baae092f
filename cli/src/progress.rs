//! A spinner for slow steps. It appears on stderr, only on a terminal, and is erased at the end.

use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use crate::output::{count, shown};

/// The characters of a bar.
const BAR: u64 = 24;

/// A running spinner; it disappears when dropped.
#[derive(Debug)]
pub(crate) struct Progress(ProgressBar);

impl Progress {
    pub(crate) fn new(live: bool, color: bool, message: String) -> Self {
        let bar = ProgressBar::new_spinner();
        bar.set_draw_target(if live { ProgressDrawTarget::stderr() } else { ProgressDrawTarget::hidden() });
        let template = if color { "{spinner:.cyan} {msg}" } else { "{spinner} {msg}" };
        bar.set_style(ProgressStyle::with_template(template).expect("the template is constant"));
        bar.set_message(shown(&message).into_owned());
        if live {
            bar.enable_steady_tick(Duration::from_millis(100));
        }
        Self(bar)
    }

    /// Replaces the message beside the spinner.
    pub(crate) fn say(&self, message: impl Into<String>) {
        self.0.set_message(shown(&message.into()).into_owned());
    }

    /// Hides the spinner while `write` prints.
    pub(crate) fn aside(&self, write: impl FnOnce()) {
        self.0.suspend(write);
    }
}

/// A message with a bar: `████░░░░ 2 of 4 rows`.
pub(crate) fn bar(done: u64, all: u64, thing: &str) -> String {
    let full = (done.min(all) * BAR / all.max(1)) as usize;
    format!("{}{} {done} of {}", "█".repeat(full), "░".repeat(BAR as usize - full), count(all, thing))
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bar_fills_and_never_overflows() {
        assert_eq!(bar(0, 4, "block"), format!("{} 0 of 4 blocks", "░".repeat(24)));
        assert_eq!(bar(1, 4, "block"), format!("{}{} 1 of 4 blocks", "█".repeat(6), "░".repeat(18)));
        assert_eq!(bar(7, 5, "row"), format!("{} 7 of 5 rows", "█".repeat(24)));
    }
}

//! A spinner for slow steps. It appears on stderr, only on a terminal, and is erased at the end.

use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use synod_wallet::text::escape_line;

/// A running spinner; it disappears when dropped.
#[derive(Debug)]
pub(crate) struct Progress(ProgressBar);

impl Progress {
    pub(crate) fn new(live: bool, color: bool, message: String) -> Self {
        let bar = ProgressBar::new_spinner();
        bar.set_draw_target(if live { ProgressDrawTarget::stderr() } else { ProgressDrawTarget::hidden() });
        let template = if color { "{spinner:.cyan} {msg}" } else { "{spinner} {msg}" };
        bar.set_style(ProgressStyle::with_template(template).expect("the template is constant"));
        bar.set_message(escape_line(&message).into_owned());
        if live {
            bar.enable_steady_tick(Duration::from_millis(100));
        }
        Self(bar)
    }

    /// Replaces the message beside the spinner.
    pub(crate) fn set_message(&self, message: impl Into<String>) {
        self.0.set_message(escape_line(&message.into()).into_owned());
    }

    /// Hides the spinner while `write` prints.
    pub(crate) fn suspend(&self, write: impl FnOnce()) {
        self.0.suspend(write);
    }
}

impl synod_client::observer::Progress for Progress {
    fn say(&self, message: &str) {
        Self::set_message(self, message);
    }

    fn is_visible(&self) -> bool {
        !self.0.is_hidden()
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}

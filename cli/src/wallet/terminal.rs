//! Reads a typed or pasted secret from the terminal without echoing it or leaking it to the shell.
//!
//! A multi-line paste looks like fast typing. If a program exits after reading one line, the shell executes
//! the remaining lines and saves them in its history. This module therefore reads until the input is idle,
//! and discards any remaining input at the end, even after an error.
//!
//! The terminal's own timer (`VTIME`) detects idle input, because `poll` does not work on `/dev/tty` under
//! macOS.

use std::fs::File;
use std::io::{self, IsTerminal, Read, Write};
use std::os::unix::fs::FileTypeExt;
use std::path::Path;
use std::sync::{Mutex, Once, PoisonError};
use std::time::{Duration, Instant};

use rustix::process::getpgrp;
use rustix::termios::{
    LocalModes, OptionalActions, QueueSelector, SpecialCodeIndex, Termios, tcflush, tcgetattr, tcgetpgrp,
    tcsetattr,
};
use synod_node::signals::clean_up_on_termination;
use zeroize::Zeroizing;

/// The idle time that marks the end of a paste, in tenths of a second. Gaps within a paste are shorter, even
/// on a slow connection.
const QUIET_TENTHS: u8 = 3;
/// The maximum time spent discarding leftover terminal input.
const LONGEST_REST: Duration = Duration::from_secs(10);
/// The maximum length of the terminal input, in bytes. Every supported secret is shorter.
const LENGTH_LIMIT: usize = 16 * 1024;

/// The terminal of the current prompt, and the settings that it had before.
static PROMPT: Mutex<Option<(File, Termios)>> = Mutex::new(None);

/// The caller's decision on whether a secret being typed needs more input.
pub(crate) enum Next {
    /// Stop reading, because the input is complete or cannot become valid.
    End,
    /// The secret is incomplete: show this prompt and keep reading from the terminal.
    More(String),
}

/// The result of reading a secret from the terminal.
pub(crate) enum Typed {
    /// The text that the user entered.
    Text(Zeroizing<String>),
    /// The user pressed Ctrl-C.
    Interrupted,
}

/// A terminal whose echo is disabled until this guard is dropped.
pub(crate) struct NoEchoTerminal {
    terminal: File,
    before: Termios,
    /// A lookahead byte that has been read from the terminal but not yet consumed.
    next: Option<u8>,
    _termination: Option<TerminationGuard>,
}

impl NoEchoTerminal {
    /// Opens the process's controlling terminal, and disables its echo.
    ///
    /// # Errors
    /// Fails if the process has no terminal.
    pub(crate) fn begin() -> io::Result<Self> {
        Self::on(File::options().read(true).write(true).open("/dev/tty")?)
    }

    fn on(terminal: File) -> io::Result<Self> {
        let before = tcgetattr(&terminal)?;
        let termination = TerminationGuard::begin();
        let mut unseen = before.clone();
        // Disable line buffering, so that an unfinished line also counts as input. Read Ctrl-C as a
        // character, because its signal would end the process before the rest of a paste is discarded.
        unseen
            .local_modes
            .remove(LocalModes::ECHO | LocalModes::ECHONL | LocalModes::ICANON | LocalModes::ISIG);
        tcsetattr(&terminal, OptionalActions::Now, &unseen)?;
        Ok(Self { terminal, before, next: None, _termination: termination })
    }

    /// Prints the prompt `question` and reads a secret.
    ///
    /// Reading stops when the input is idle after a newline and `next` reports that it is complete. An empty
    /// line or Ctrl-D also ends the input.
    ///
    /// # Errors
    /// Fails if the terminal has been closed.
    pub(crate) fn read_secret(&mut self, question: &str, next: impl Fn(&str) -> Next) -> io::Result<Typed> {
        self.print(question)?;
        let mut text = Zeroizing::new(Vec::with_capacity(LENGTH_LIMIT + 1));
        let mut asked_at = 0;
        loop {
            // There is no time limit for the first character.
            if text.len() > asked_at && text.ends_with(b"\n") && !self.has_more()? {
                let so_far = Zeroizing::new(String::from_utf8_lossy(&text).into_owned());
                let is_empty_line = text[asked_at..].iter().all(u8::is_ascii_whitespace);
                match next(&so_far) {
                    Next::More(prompt) if !is_empty_line => self.print(&format!("\n{prompt} "))?,
                    _ => return self.finish_input(&text),
                }
                asked_at = text.len();
            }
            match self.next_byte()? {
                Some(3 | 0x1C) => {
                    self.print("\n")?;
                    return Ok(Typed::Interrupted);
                }
                None | Some(4) => return self.finish_input(&text),
                // Backspace deletes the last UTF-8 character of the current line, and Ctrl-U deletes the
                // whole line.
                Some(8 | 0x7F) => {
                    while text.len() > asked_at && text.pop_if(|last| *last & 0xC0 == 0x80).is_some() {}
                    if text.len() > asked_at {
                        text.pop_if(|last| *last != b'\n');
                    }
                }
                Some(0x15) => while text.len() > asked_at && text.pop_if(|last| *last != b'\n').is_some() {},
                Some(character) if text.len() < LENGTH_LIMIT => text.push(character),
                Some(_) => return self.finish_input(&text),
            }
        }
    }

    fn finish_input(&mut self, text: &[u8]) -> io::Result<Typed> {
        self.print("\n")?;
        Ok(Typed::Text(Zeroizing::new(String::from_utf8_lossy(text).into_owned())))
    }

    fn print(&mut self, text: &str) -> io::Result<()> {
        self.terminal.write_all(text.as_bytes())
    }

    /// Returns true if more input arrives within [`QUIET_TENTHS`].
    fn has_more(&mut self) -> io::Result<bool> {
        if self.next.is_none() {
            self.next = self.read_within(QUIET_TENTHS)?;
        }
        Ok(self.next.is_some())
    }

    fn next_byte(&mut self) -> io::Result<Option<u8>> {
        match self.next.take() {
            None => self.read_within(0),
            next => Ok(next),
        }
    }

    /// Reads one byte, waiting at most `tenths` tenths of a second, or indefinitely for 0. Returns `None` on
    /// a timeout or at the end of input.
    fn read_within(&mut self, tenths: u8) -> io::Result<Option<u8>> {
        let mut settings = tcgetattr(&self.terminal)?;
        settings.special_codes[SpecialCodeIndex::VMIN] = u8::from(tenths == 0);
        settings.special_codes[SpecialCodeIndex::VTIME] = tenths;
        tcsetattr(&self.terminal, OptionalActions::Now, &settings)?;
        let mut byte = [0];
        loop {
            match self.terminal.read(&mut byte) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                read => return Ok((read? > 0).then_some(byte[0])),
            }
        }
    }
}

impl Drop for NoEchoTerminal {
    /// Discards the remaining input, and turns the echo on again.
    fn drop(&mut self) {
        let start = Instant::now();
        while start.elapsed() < LONGEST_REST {
            self.next = None;
            let flushed = tcflush(&self.terminal, QueueSelector::IFlush);
            if flushed.is_err() || !self.has_more().unwrap_or(false) {
                break;
            }
        }
        let _ = tcsetattr(&self.terminal, OptionalActions::Flush, &self.before);
    }
}

/// A guard during whose lifetime SIGTERM and SIGINT restore the terminal's settings before they end the process. A signal
/// runs no destructors, so it would otherwise leave the terminal without echo.
pub(crate) struct TerminationGuard;

impl TerminationGuard {
    /// Saves the settings of the controlling terminal. Returns `None` in a background job, which would be stopped if it
    /// changed them.
    pub(crate) fn begin() -> Option<Self> {
        static HANDLER: Once = Once::new();
        let terminal = File::open("/dev/tty").ok()?;
        if tcgetpgrp(&terminal).ok()? != getpgrp() {
            return None;
        }
        let settings = tcgetattr(&terminal).ok()?;
        *PROMPT.lock().unwrap_or_else(PoisonError::into_inner) = Some((terminal, settings));
        // Without the handler, the prompt still works.
        HANDLER.call_once(|| drop(clean_up_on_termination(Self::restore_terminal)));
        Some(Self)
    }

    /// Restores the terminal, and discards a half-typed secret. Returns false if no prompt is open.
    fn restore_terminal() -> bool {
        let prompt = PROMPT.lock().unwrap_or_else(PoisonError::into_inner);
        let Some((terminal, settings)) = &*prompt else { return false };
        let _ = tcsetattr(terminal, OptionalActions::Flush, settings);
        true
    }
}

impl Drop for TerminationGuard {
    fn drop(&mut self) {
        *PROMPT.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

/// Returns true if `file` refers to a terminal: `/dev/tty`, or `-` or `/dev/stdin` without redirection.
pub(crate) fn is_terminal(file: &Path) -> bool {
    if file.as_os_str() == "-" {
        return io::stdin().is_terminal();
    }
    // Open only character devices. Opening and closing a pipe would make its writer fail.
    let is_device = std::fs::metadata(file).is_ok_and(|about| about.file_type().is_char_device());
    is_device && File::open(file).is_ok_and(|file| file.is_terminal())
}

/// A guard that discards pending terminal input when dropped, in case a command exits before reading a pasted
/// secret.
pub(crate) struct DiscardInputGuard;

impl DiscardInputGuard {
    /// Returns a guard only if `is_needed`. `then_some` would create and drop a guard in the other case too,
    /// which discards what the user has typed ahead, and stops a background job with SIGTTOU.
    pub(crate) fn when(is_needed: bool) -> Option<Self> {
        if is_needed { Some(Self) } else { None }
    }
}

impl Drop for DiscardInputGuard {
    fn drop(&mut self) {
        drop(NoEchoTerminal::begin());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};

    /// Opens a pseudo-terminal, and returns the user's end and the program's end.
    fn terminal() -> (File, File) {
        let person = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
        grantpt(&person).unwrap();
        unlockpt(&person).unwrap();
        let name = ptsname(&person, Vec::new()).unwrap();
        let program = File::options().read(true).write(true).open(name.to_str().unwrap()).unwrap();
        (File::from(person), program)
    }

    /// Prompts for three words on a pseudo-terminal that has received the input `typed`.
    fn prompt_with_input(typed: &str) -> (Typed, File, File) {
        let (mut person, program) = terminal();
        let mut unseen = NoEchoTerminal::on(program.try_clone().unwrap()).unwrap();
        person.write_all(typed.as_bytes()).unwrap();
        let next = |text: &str| match text.split_whitespace().count() {
            3.. => Next::End,
            count => Next::More(format!("{count} so far")),
        };
        let typed = unseen.read_secret("Words: ", next).unwrap();
        (typed, person, program)
    }

    fn text(typed: &Typed) -> &str {
        match typed {
            Typed::Text(text) => text,
            Typed::Interrupted => "interrupted",
        }
    }

    #[test]
    fn is_terminal_accepts_only_a_path_that_refers_to_a_terminal() {
        let (_person, program) = terminal();
        let path = format!("/dev/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&program));
        assert!(is_terminal(Path::new(&path)));
        for other in ["/dev/null", "/nowhere", "."] {
            assert!(!is_terminal(Path::new(other)), "{other}");
        }
    }

    #[test]
    fn all_lines_of_a_paste_are_read_and_none_is_left() {
        for (typed, read) in [
            ("one\ntwo\nthree\n", "one\ntwo\nthree\n"),
            ("one two three\nfour\nfive\n", "one two three\nfour\nfive\n"),
            ("onx\x7fe tä\x7f\x7ftwo\nwrong\x15three\n", "one two\nthree\n"),
            ("one\n\x04", "one\n"),
            ("one\x03two\nthree\n", "interrupted"),
        ] {
            let (given, person, program) = prompt_with_input(typed);
            assert_eq!(text(&given), read, "{typed:?}");
            // No input is left for the next reader, and the echo is on again.
            let modes = tcgetattr(&program).unwrap().local_modes;
            assert!(modes.contains(LocalModes::ECHO | LocalModes::ICANON));
            let waiting = rustix::io::ioctl_fionread(&program).unwrap();
            assert_eq!(waiting, 0, "{typed:?}");
            drop(person);
        }
    }
}

//! A command's failure: an exit code for scripts, a stable code for programs, a sentence for people, and the next
//! step.
//!
//! The exit codes are fixed. With `--json` a failure is one object on stderr, `{"error": {"code", "message", "hint",
//! "details"}}`.

mod kind;

use std::borrow::Cow;
use std::fmt;
use std::path::Path;
use std::process::ExitCode;

use serde_json::{Value, json};
use synod_api::token::redacted;
use synod_files::read::FileError;

pub use self::kind::ErrorKind;
pub(crate) use self::kind::hint_for;

/// A command's result.
pub type Outcome<T> = Result<T, Failure>;

/// The kind of a failure. Its number is the command's exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Exit {
    /// The command failed.
    Failed = 1,
    /// The command line or its input is wrong.
    Usage = 2,
    /// The ledger refused the transaction.
    Refused = 3,
    /// No node answers.
    Unreachable = 4,
    /// The outcome is not known yet.
    Indeterminate = 5,
    /// A proof, a signature or a network's name does not hold.
    Verification = 6,
    /// The simulator found a broken rule.
    #[doc(hidden)]
    Violation = 7,
    /// The node's chain differs from its committee's, so it must not be restarted.
    #[doc(hidden)]
    Forked = 8,
    /// Ctrl-C.
    Interrupted = 130,
}

/// A failure: its kind, a stable code, a sentence, and the next step.
#[derive(Debug, Clone, PartialEq)]
pub struct Failure(Box<Parts>);

#[derive(Debug, Clone, PartialEq)]
struct Parts {
    exit: Exit,
    code: Cow<'static, str>,
    message: String,
    hint: Option<String>,
    details: Option<Value>,
}

impl Failure {
    /// The stable code.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(failure: Failure) -> Result<(), Failure> {
    /// eprintln!("{}: {failure}", failure.code());
    /// # Ok(())
    /// # }
    /// ```
    pub fn code(&self) -> &str {
        &self.0.code
    }

    /// What went wrong, for a caller that handles some failures itself.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(failure: Failure) -> Result<(), Failure> {
    /// let should_retry = matches!(failure.kind(), ErrorKind::Pending | ErrorKind::Unreachable);
    /// # Ok(())
    /// # }
    /// ```
    pub fn kind(&self) -> ErrorKind {
        ErrorKind::of(self.exit(), self.code())
    }

    /// The class of the failure, which is the CLI's exit code.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(failure: Failure) -> Result<(), Failure> {
    /// let code = std::process::ExitCode::from(failure.exit());
    /// # Ok(())
    /// # }
    /// ```
    pub fn exit(&self) -> Exit {
        self.0.exit
    }

    /// The hint: the next step.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(failure: Failure) -> Result<(), Failure> {
    /// eprintln!("{}", failure.next_step().unwrap_or_default());
    /// # Ok(())
    /// # }
    /// ```
    pub fn next_step(&self) -> Option<&str> {
        self.0.hint.as_deref()
    }
}

#[doc(hidden)]
impl Failure {
    /// A failure with its exit code, its stable snake_case code and one sentence. The sentence may quote what the user
    /// typed, so tokens are taken out of it.
    pub fn new(exit: Exit, code: impl Into<Cow<'static, str>>, message: impl Into<String>) -> Self {
        let code = code.into();
        let message = shortened(&redacted(&message.into()));
        Self(Box::new(Parts { exit, code, message, hint: None, details: None }))
    }

    /// An ordinary failure, exit code 1.
    pub fn failed(code: &'static str, message: impl Into<String>) -> Self {
        Self::new(Exit::Failed, code, message)
    }

    /// Wrong arguments or input, exit code 2.
    pub fn usage(code: &'static str, message: impl Into<String>) -> Self {
        Self::new(Exit::Usage, code, message)
    }

    /// A file that cannot be read or written.
    pub fn file(path: &Path, error: &std::io::Error) -> Self {
        Self::failed("file", format!("{}: {error}", path.display()))
    }

    /// The same, with the place in front: a line of a file.
    #[must_use]
    pub fn at(mut self, place: &str) -> Self {
        self.0.message = format!("{place}: {}", self.0.message);
        self
    }

    /// The same with a hint: the next step.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.0.hint = Some(shortened(&hint.into())).filter(|hint| !hint.is_empty());
        self
    }

    /// The same for the caller of a library: the hint follows from the kind, and names no command and no flag.
    #[must_use]
    pub fn for_program(mut self) -> Self {
        self.0.hint = self.kind().next_step().map(str::to_owned);
        self
    }

    /// The same without its hint, if that is `hint`.
    #[must_use]
    pub fn without_hint(mut self, hint: &str) -> Self {
        self.0.hint = self.0.hint.filter(|said| said != hint);
        self
    }

    /// The same with the exit code of a wrong command line.
    #[must_use]
    pub fn into_usage(mut self) -> Self {
        self.0.exit = Exit::Usage;
        self
    }

    /// The same while a payment may be on its way: a refuted answer then leaves its outcome open.
    #[must_use]
    pub fn with_payment_in_flight(mut self) -> Self {
        if self.0.exit == Exit::Verification {
            self.0.exit = Exit::Indeterminate;
        }
        self
    }

    /// The same with an object of details for programs.
    #[must_use]
    pub fn details(mut self, details: Value) -> Self {
        self.0.details = Some(details);
        self
    }

    /// The object that `--json` prints on stderr.
    pub fn to_json(&self) -> Value {
        let parts = &self.0;
        json!({"error": {
            "code": parts.code,
            "message": parts.message,
            "hint": parts.hint,
            "details": parts.details,
        }})
    }
}

/// A text without the middle of each line that is too long, as when it repeats a huge value from a file.
fn shortened(text: &str) -> String {
    const LONGEST_BYTES: usize = 4_096;
    const KEPT: usize = 200;
    let short = |line: &str| {
        if line.len() <= LONGEST_BYTES {
            return line.to_owned();
        }
        let left_out = line.chars().count() - 2 * KEPT;
        let [start, end] =
            [0, KEPT + left_out].map(|from| String::from_iter(line.chars().skip(from).take(KEPT)));
        format!("{start}… {left_out} characters left out …{end}")
    };
    text.split_inclusive('\n').map(short).collect()
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0.message)
    }
}

impl std::error::Error for Failure {}

/// A file from the user that cannot be read.
impl From<FileError> for Failure {
    fn from(error: FileError) -> Self {
        Self::failed("file", error.to_string())
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        // Every discriminant is below 256.
        Self::from(exit as u8)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_one_object_with_four_members() {
        let failure = Failure::new(Exit::Refused, "nonce_too_low", "used").hint("run it again");
        let expected = json!({"error": {
            "code": "nonce_too_low", "message": "used", "hint": "run it again", "details": null
        }});
        assert_eq!(failure.to_json(), expected);
        assert_eq!(Exit::Interrupted as u8, 130);
    }
}

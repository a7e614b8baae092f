//! The error type of commands and client calls. A failure has an exit code for scripts, a stable error code
//! for programs, a message for people, and a hint about what to do next.
//!
//! The exit codes are stable. With `--json`, a failure is printed on stderr as one object: `{"error":
//! {"code", "message", "hint", "details"}}`.

mod kind;

use std::borrow::Cow;
use std::fmt;
use std::path::Path;
use std::process::ExitCode;

use serde_json::{Value, json};
use synod_api::codes;
use synod_api::token::redacted;
use synod_files::read::FileError;

pub use self::kind::ErrorKind;
pub(crate) use self::kind::hint_for;

/// A command's result.
pub type Outcome<T> = Result<T, Failure>;

/// The class of a failure. The discriminant is the CLI's exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Exit {
    /// The command failed.
    Failed = 1,
    /// The command line or its input is wrong.
    Usage = 2,
    /// The ledger rejected the transaction.
    Refused = 3,
    /// No node responds.
    Unreachable = 4,
    /// The outcome is not known yet.
    Indeterminate = 5,
    /// A proof or a signature is invalid, or the node belongs to another network.
    Verification = 6,
    /// The simulator found a violation of a protocol invariant.
    #[doc(hidden)]
    Violation = 7,
    /// The node's chain has forked from the chain that the validators certified, so the node must not be
    /// restarted.
    #[doc(hidden)]
    Forked = 8,
    /// The user pressed Ctrl-C.
    Interrupted = 130,
}

/// An error with a kind, a stable code, a message, and an optional hint about what to do next.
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
    /// Returns the stable, machine-readable error code. [`codes`] has a constant for each.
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

    /// Returns the category of the failure, for callers that handle some failures themselves.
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

    /// Returns the class of the failure, which determines the CLI's exit code.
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

    /// Returns a hint about what to do next, if there is one.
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
    /// Creates a failure from an exit code, a stable snake_case error code and a message. The message may
    /// quote user input, so access tokens are redacted from it.
    pub fn new(exit: Exit, code: impl Into<Cow<'static, str>>, message: impl Into<String>) -> Self {
        let code = code.into();
        let message = abbreviate_long_lines(&redacted(&message.into()));
        Self(Box::new(Parts { exit, code, message, hint: None, details: None }))
    }

    /// Creates a general failure, with exit code 1.
    pub fn failed(code: &'static str, message: impl Into<String>) -> Self {
        Self::new(Exit::Failed, code, message)
    }

    /// Creates a failure for invalid arguments or input, with exit code 2.
    pub fn usage(code: &'static str, message: impl Into<String>) -> Self {
        Self::new(Exit::Usage, code, message)
    }

    /// Creates a failure for a file that cannot be read or written.
    pub fn file(path: &Path, error: &std::io::Error) -> Self {
        Self::failed(codes::FILE, format!("{}: {error}", path.display()))
    }

    /// Prefixes the message with a location, such as a line of a file.
    #[must_use]
    pub fn with_location(mut self, place: &str) -> Self {
        self.0.message = format!("{place}: {}", self.0.message);
        self
    }

    /// Sets the hint that tells the user what to do next.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.0.hint = Some(abbreviate_long_lines(&hint.into())).filter(|hint| !hint.is_empty());
        self
    }

    /// Replaces the hint with one for library callers. The new hint depends only on the failure's kind, and
    /// mentions no CLI command or flag.
    #[must_use]
    pub fn with_library_hint(mut self) -> Self {
        self.0.hint = self.kind().library_hint().map(str::to_owned);
        self
    }

    /// Removes the failure's hint if it equals `hint`.
    #[must_use]
    pub fn without_hint(mut self, hint: &str) -> Self {
        self.0.hint = self.0.hint.filter(|current| current != hint);
        self
    }

    /// Changes the exit code to `Exit::Usage`.
    #[must_use]
    pub fn into_usage(mut self) -> Self {
        self.0.exit = Exit::Usage;
        self
    }

    /// Changes the exit code from "verification failed" to "outcome unknown". Use this once a payment may
    /// have been submitted, because the payment can execute even if the node's response was false.
    #[must_use]
    pub fn with_payment_in_flight(mut self) -> Self {
        if self.0.exit == Exit::Verification {
            self.0.exit = Exit::Indeterminate;
        }
        self
    }

    /// Attaches a JSON object with machine-readable details.
    #[must_use]
    pub fn details(mut self, details: Value) -> Self {
        self.0.details = Some(details);
        self
    }

    /// Returns the JSON object that `--json` prints on stderr.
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

/// Removes the middle of each overlong line in `text`, such as a line that quotes a huge value from a file.
fn abbreviate_long_lines(text: &str) -> String {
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

/// Converts an error from reading a user's file into a failure.
#[doc(hidden)]
impl From<FileError> for Failure {
    fn from(error: FileError) -> Self {
        Self::failed(codes::FILE, error.to_string())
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
    fn a_failure_serialises_to_json_with_code_message_hint_and_details() {
        let failure = Failure::new(Exit::Refused, "nonce_too_low", "used").hint("run it again");
        let expected = json!({"error": {
            "code": "nonce_too_low", "message": "used", "hint": "run it again", "details": null
        }});
        assert_eq!(failure.to_json(), expected);
        assert_eq!(Exit::Interrupted as u8, 130);
    }
}

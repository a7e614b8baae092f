//! Parses and edits the tokens file, which has one line `NAME sha256:HASH` per access
//! token.
//!
//! Tokens are random, so an unsalted hash is enough to protect them from anyone who reads the file. Messages
//! never quote a line, because a line may contain a token by mistake.

use std::fmt::Write;
use std::path::Path;
use std::sync::Arc;

use alloy_primitives::hex;
use synod_api::token::PREFIX;
use synod_files::read::{self, FileError};
use synod_types::B256;
use synod_types::hash::sha256;
use zeroize::Zeroizing;

use crate::serving::authorization::constant_time_eq;

/// The maximum size of the tokens file, which is enough for about 3,000 tokens.
pub const LIMIT: usize = 256 * 1024;

/// The content of a tokens file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TokensFile {
    text: String,
    callers: Vec<(Arc<str>, B256)>,
    /// The line numbers of the malformed lines.
    faults: Vec<usize>,
}

impl TokensFile {
    /// Reads and parses a tokens file. A malformed line is not an error, but grants no access.
    ///
    /// # Errors
    /// Fails if the file is missing, too large, or not text.
    pub fn read(path: &Path) -> Result<Self, FileError> {
        // Reading a pipe could take forever.
        if path.metadata().is_ok_and(|found| !found.is_file()) {
            return Err(FileError::Content { path: path.to_owned(), problem: "not a file".to_owned() });
        }
        read::read_text(path, LIMIT).map(Self::parse)
    }

    fn parse(text: String) -> Self {
        let mut callers = Vec::new();
        let mut faults = Vec::new();
        for (number, line) in read::entries(&text) {
            match parse_caller_line(&line) {
                Some(caller) => callers.push(caller),
                None => faults.push(number),
            }
        }
        Self { text, callers, faults }
    }

    /// Returns the text of the tokens file.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the caller name of each token.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.callers.iter().map(|(name, _)| &**name)
    }

    /// Returns a warning if the file has malformed lines or no tokens. `path` is used only in the message.
    pub fn warning(&self, path: &Path) -> Option<String> {
        let path = path.display();
        match (&self.faults[..], self.callers.is_empty()) {
            ([], false) => None,
            ([], true) => Some(format!("{path} has no token, so nobody is admitted; {MAKE_ONE}")),
            ([line], _) => Some(format!("{path}: line {line} is not NAME sha256:HASH, and admits nobody")),
            ([line, more @ ..], _) => Some(format!(
                "{path}: line {line} and {} more are not NAME sha256:HASH, and admit nobody",
                more.len()
            )),
        }
    }

    /// Generates an access token for the caller `name`, adds its hash to the text, and returns the token.
    ///
    /// # Errors
    /// Fails if the system's random number generator fails.
    pub fn add(&mut self, name: &str) -> Result<Zeroizing<String>, getrandom::Error> {
        let mut secret = Zeroizing::new([0; 24]);
        getrandom::fill(&mut *secret)?;
        let token = Zeroizing::new([PREFIX, &Zeroizing::new(hex::encode(&secret[..]))].concat());
        let mut text = self.text.lines().fold(String::new(), |text, line| text + line + "\n");
        writeln!(text, "{name} sha256:{}", hex::encode(hash(token.as_bytes())))
            .expect("a string takes any text");
        *self = Self::parse(text);
        Ok(token)
    }

    /// Revokes all tokens of the caller `name`. Comments and all other lines are kept.
    pub fn withdraw(&mut self, name: &str) {
        let is_other = |line: &&str| read::plain(line).split_whitespace().next() != Some(name);
        *self = Self::parse(self.text.lines().filter(is_other).flat_map(|line| [line, "\n"]).collect());
    }

    /// Returns the caller whose token has this hash. Every entry is compared in constant time, to avoid
    /// timing leaks.
    pub(super) fn caller_of(&self, given: &B256) -> Option<Arc<str>> {
        let found = self
            .callers
            .iter()
            .fold(None, |found, (name, own)| if constant_time_eq(own, given) { Some(name) } else { found });
        found.cloned()
    }
}

/// The hint that explains how to create the first access token.
pub(super) const MAKE_ONE: &str = "`synod node token NAME --config FILE` makes one";

/// Returns true if `text` is a valid name for the holder of an access token. Names have at most 32
/// characters, so a token that is pasted in place of a name is rejected.
pub fn is_name(text: &str) -> bool {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    (1..=32).contains(&text.len()) && text.bytes().all(fits)
}

pub(super) fn hash(token: &[u8]) -> B256 {
    sha256(&[token])
}

fn parse_caller_line(line: &str) -> Option<(Arc<str>, B256)> {
    let mut words = line.split('#').next()?.split_whitespace();
    let name = words.next()?;
    let hash = words.next()?.strip_prefix("sha256:")?.parse().ok()?;
    (is_name(name) && words.next().is_none()).then(|| (name.into(), hash))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    /// The SHA-256 hash of `abc`, as printed by `printf abc | sha256sum`.
    const ABC: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

    #[test]
    fn a_file_from_any_editor_is_read_and_a_faulty_line_harms_no_other() {
        let text =
            format!("\u{FEFF}# ours\r\nal\tsha256:{ABC} # laptop\r\n\r\nbo {PREFIX}00\r\nbo sha256:12\r\n");
        let saved = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&saved, text).unwrap();
        let file = TokensFile::read(saved.path()).unwrap();
        assert_eq!(file.caller_of(&hash(b"abc")).as_deref(), Some("al"));
        assert_eq!(file.caller_of(&hash(ABC.as_bytes())), None, "the hash is no token");
        let warning = file.warning(Path::new("tokens")).unwrap();
        assert!(warning.starts_with("tokens: line 4 and 1 more") && !warning.contains(PREFIX), "{warning}");
        std::fs::write(&saved, vec![b'#'; LIMIT + 1]).unwrap();
        assert_matches!(TokensFile::read(saved.path()), Err(FileError::TooLarge { .. }));
    }

    #[test]
    fn adding_or_withdrawing_a_token_preserves_the_other_lines() {
        let mut file = TokensFile::parse(format!("# ours\nal sha256:{ABC}"));
        let token = file.add("alice").unwrap();
        assert!(!file.text().contains(&token[PREFIX.len()..]) && !is_name(&token));
        file.withdraw("al");
        assert_eq!(file.caller_of(&hash(token.as_bytes())).as_deref(), Some("alice"));
        assert!(file.text().starts_with("# ours\nalice ") && file.names().count() == 1);
    }
}

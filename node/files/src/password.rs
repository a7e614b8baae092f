//! Reads and normalises passwords that are typed or stored in a file.
//!
//! The password in a file is its first line, decoded and stripped of any byte order mark and line ending.
//! Passwords are normalised to Unicode NFC, because some keyboards and editors write "ä" as one character and
//! others as two. Spaces and all other characters are kept. A key encrypted with a password file can
//! therefore be opened by typing the password, and vice versa.
//!
//! Earlier releases encrypted keys with the exact input bytes, including any byte order mark. Such keys still
//! open, because all [`Password::forms`] are tried in turn. The form that matched is not reported.

use std::fmt;

use unicode_normalization::UnicodeNormalization;
use zeroize::Zeroizing;

use crate::read::{self, EncodingError, OtherEncoding};

const BYTE_ORDER_MARK: char = '\u{FEFF}';

/// A password. Its memory is wiped when it is dropped.
#[derive(Clone)]
pub struct Password {
    /// The normalised password, which is used to encrypt new keys.
    text: Zeroizing<String>,
    /// The password exactly as it was entered.
    exact: Zeroizing<String>,
}

impl Password {
    /// Creates a password from typed input.
    pub fn new(typed: impl Into<String>) -> Self {
        let exact = Zeroizing::new(typed.into());
        let text = exact.trim_start_matches(BYTE_ORDER_MARK).nfc().collect::<String>();
        Self { text: Zeroizing::new(text), exact }
    }

    /// Reads a password from the first line of a file's contents.
    ///
    /// # Errors
    /// Fails if the file is not text.
    pub fn from_file(bytes: &[u8]) -> Result<Self, EncodingError> {
        let exact = std::str::from_utf8(bytes).ok().map(first_line);
        // Stored keys may be encrypted with a password from a UTF-16 file without a byte order mark.
        let missing_mark: &[u8] = match bytes {
            [1..=0xFF, 0, ..] => &[0xFF, 0xFE],
            [0, 1..=0xFF, ..] => &[0xFE, 0xFF],
            _ => &[],
        };
        let marked = Zeroizing::new([missing_mark, bytes].concat());
        match (read::decode(&marked, OtherEncoding::Reject).map(Zeroizing::new), exact) {
            (Ok(text), exact) => {
                let text = Self::new(first_line(&text)).text;
                let exact = exact.map_or_else(|| text.clone(), |exact| Zeroizing::new(exact.to_owned()));
                Ok(Self { text, exact })
            }
            // The line holds a zero byte. Earlier versions accepted such passwords unchanged.
            (Err(_), Some(exact)) => Ok(Self::new(exact)),
            (Err(error), None) => Err(error),
        }
    }

    /// Returns the normalised password bytes, which are used to encrypt new keys.
    pub fn as_bytes(&self) -> &[u8] {
        self.text.as_bytes()
    }

    /// Returns true if the password is empty.
    pub fn is_empty(&self) -> bool {
        self.text.is_empty()
    }

    /// Returns the length of the password in characters.
    pub fn length(&self) -> usize {
        self.text.chars().count()
    }

    /// Returns the distinct Unicode representations of the password that may have been used to encrypt a key,
    /// most likely first. There are at most six, and two for plain ASCII.
    pub fn forms(&self) -> Vec<Zeroizing<String>> {
        let marked = |text: &str| Zeroizing::new(format!("{BYTE_ORDER_MARK}{text}"));
        let apart = Zeroizing::new(self.text.nfd().collect::<String>());
        let bare = self.exact.trim_start_matches(BYTE_ORDER_MARK);
        let all = [
            self.text.clone(),
            self.exact.clone(),
            marked(bare),
            apart.clone(),
            marked(&self.text),
            marked(&apart),
        ];
        let mut forms: Vec<Zeroizing<String>> = Vec::with_capacity(all.len());
        for form in all {
            if !forms.contains(&form) {
                forms.push(form);
            }
        }
        forms
    }

    /// Returns the password in Unicode NFKC, which also replaces characters such as "²" with plain ones. That would
    /// weaken a password, so only the keystores of other tools are tried with this form.
    pub fn compatibility_form(&self) -> Zeroizing<String> {
        Zeroizing::new(self.text.nfkc().collect())
    }
}

/// Two passwords are equal if their normalised forms are equal.
impl PartialEq for Password {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Password {}

impl fmt::Debug for Password {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Password(…)")
    }
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: &str = "  B\u{E4}r und Bär ";

    fn file(bytes: &[u8]) -> Password {
        Password::from_file(bytes).unwrap()
    }

    #[test]
    fn a_password_is_the_same_in_any_encoding_normalisation_and_line_ending() {
        let apart: String = ONE.nfd().collect();
        let wide: Vec<u8> =
            format!("\u{FEFF}{apart}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let saved = [
            ONE.as_bytes().to_vec(),
            format!("{ONE}\nnot this line\n").into_bytes(),
            format!("\u{FEFF}{ONE}\r\n").into_bytes(),
            format!("{apart}\r").into_bytes(),
            wide,
        ];
        for bytes in saved {
            assert_eq!(file(&bytes).as_bytes(), ONE.as_bytes(), "{bytes:?}");
        }
        assert_eq!(Password::new(apart), Password::new(ONE));
        assert_ne!(Password::new(ONE.trim()), Password::new(ONE));
        assert!(file(b"\xEF\xBB\xBF\r\n").is_empty());
        assert!(Password::from_file(b"Z\xFCrich").is_err());
    }

    /// Earlier releases encrypted keys with the exact bytes of the password file's first line, so those bytes
    /// must be tried.
    #[test]
    fn password_forms_of_earlier_releases_are_also_tried() {
        let apart: String = ONE.nfd().collect();
        let files = [ONE.to_owned(), apart.clone(), format!("\u{FEFF}{ONE}"), format!("\u{FEFF}{apart}")];
        let tried = |password: &Password, form: &str| password.forms().iter().any(|tried| **tried == form);
        for sealed in &files {
            for given in &files {
                assert!(tried(&file(given.as_bytes()), sealed), "{given:?} for {sealed:?}");
            }
            assert!(tried(&Password::new(ONE), sealed), "typed for {sealed:?}");
        }
        assert!(tried(&file(b"a\0b\n"), "a\0b") && tried(&file(b"ab\r"), "ab\r"));
        for unit in [u16::to_le_bytes, u16::to_be_bytes] {
            let unmarked: Vec<u8> = "my пароль\r\n".encode_utf16().flat_map(unit).collect();
            assert_eq!(file(&unmarked).as_bytes(), "my пароль".as_bytes());
        }
        assert_eq!(Password::new("correct horse").forms().len(), 2);
    }
}

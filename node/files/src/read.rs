//! Reads user-supplied files: settings, genesis files, lists, recovery phrases, passwords, artifacts and hex
//! data.
//!
//! Editors, shells and spreadsheets save the same text in several ways: with a byte order mark, as UTF-16, or
//! with `\r\n` or `\r` line endings. [`read_text`] returns the intended text, or an error that names the
//! cause. It reads at most one byte beyond its limit, so passing a huge file by mistake is harmless. Pipes
//! and `/dev/stdin` are supported.
//!
//! Text copied from web pages and chats often contains invisible characters, such as no-break spaces,
//! zero-width spaces and direction marks. These are removed only where they cannot be content: between the
//! values of a document ([`json`], [`toml()`]), in the lines of a list ([`entries`]) and in plain values
//! ([`plain`], [`hex`]). Strings inside a document are left unchanged.
//!
//! Do not use these functions for signed or hashed content, whose exact bytes matter.

use std::borrow::Cow;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};
use serde::de::DeserializeOwned;

/// An error from reading a user-supplied file. Every message includes the file's path.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The file cannot be opened or read.
    #[error("{}: {source}", path.display())]
    Read {
        /// The path of the file.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The file exceeds the size limit.
    #[error("{}: larger than {limit} bytes, the limit for this kind of file; is it the right file?", path.display())]
    TooLarge {
        /// The path of the file.
        path: PathBuf,
        /// The size limit in bytes.
        limit: usize,
    },
    /// The file is not text.
    #[error("{}: {problem}", path.display())]
    Encoding {
        /// The path of the file.
        path: PathBuf,
        /// The reason why the file could not be decoded.
        problem: EncodingError,
    },
    /// The file was decoded as text, but its content could not be parsed.
    #[error("{}: {problem}", path.display())]
    Content {
        /// The path of the file.
        path: PathBuf,
        /// The parser's error message, including the line and column.
        problem: String,
    },
}

/// An error from decoding bytes as text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EncodingError {
    /// The text is truncated or invalid UTF-16.
    #[error("the file looks like UTF-16, but is damaged; save it as UTF-8")]
    Utf16,
    /// The text is neither UTF-8 nor UTF-16. It may be Latin-1 or Windows-1252, for example.
    #[error("line {line} is not UTF-8; save the file as UTF-8")]
    NotUtf8 {
        /// The 1-based number of the first line that is not valid UTF-8.
        line: usize,
    },
    /// The file holds binary data, or text in an encoding that is not supported.
    #[error(
        "the file contains NUL bytes, so it is not text, or it is UTF-32, or UTF-16 without a byte order mark; \
         save it as UTF-8"
    )]
    Binary,
}

/// What to do with text that has no byte order mark and is not UTF-8.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OtherEncoding {
    /// Reject the text. A wrong guess would silently change a password.
    Reject,
    /// Decode the text as Windows-1252, in which Excel saves CSV files.
    Windows1252,
}

/// Reads a file of at most `limit` bytes.
///
/// # Errors
/// Returns [`FileError::Read`] if reading fails, or [`FileError::TooLarge`] if the file exceeds the limit.
pub fn read_bytes(path: &Path, limit: usize) -> Result<Vec<u8>, FileError> {
    let file = File::open(path).map_err(|source| FileError::Read { path: path.to_owned(), source })?;
    read_from(file, path, limit)
}

/// Reads a text file of at most `limit` bytes. Strips any byte order mark and converts line endings to `\n`.
pub fn read_text(path: &Path, limit: usize) -> Result<String, FileError> {
    text_of(read_bytes(path, limit)?, path)
}

/// Reads a text file like [`read_text`], but treats the path `-` as standard input.
pub fn read_input(path: &Path, limit: usize) -> Result<String, FileError> {
    if path.as_os_str() != "-" {
        return read_text(path, limit);
    }
    let name = Path::new("standard input");
    text_of(read_from(std::io::stdin().lock(), name, limit)?, name)
}

/// Reads a JSON document of at most `limit` bytes.
///
/// # Errors
/// Returns a [`FileError`] if the file cannot be read or parsed. Syntax errors include the line and column.
pub fn read_json<T: DeserializeOwned>(path: &Path, limit: usize) -> Result<T, FileError> {
    let text = read_text(path, limit)?;
    serde_json::from_str(&json(&text))
        .map_err(|error| FileError::Content { path: path.to_owned(), problem: error.to_string() })
}

fn read_from(source: impl Read, path: &Path, limit: usize) -> Result<Vec<u8>, FileError> {
    // The buffer never grows for small files, so no copies of a secret are left in memory.
    let mut bytes = Vec::with_capacity(limit.saturating_add(1).min(16 * 1024));
    let most = u64::try_from(limit).unwrap_or(u64::MAX).saturating_add(1);
    source
        .take(most)
        .read_to_end(&mut bytes)
        .map_err(|source| FileError::Read { path: path.to_owned(), source })?;
    if bytes.len() > limit {
        return Err(FileError::TooLarge { path: path.to_owned(), limit });
    }
    Ok(bytes)
}

fn text_of(bytes: Vec<u8>, path: &Path) -> Result<String, FileError> {
    // Most files are plain UTF-8, and can be converted without a copy.
    let is_plain = !bytes.starts_with("\u{FEFF}".as_bytes()) && memchr::memchr2(0, b'\r', &bytes).is_none();
    let text = if is_plain {
        String::from_utf8(bytes).or_else(|error| decode(error.as_bytes(), OtherEncoding::Reject))
    } else {
        decode(&bytes, OtherEncoding::Reject)
    };
    text.map_err(|problem| FileError::Encoding { path: path.to_owned(), problem })
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. Strips the mark and converts line endings to `\n`.
pub fn decode(bytes: &[u8], other: OtherEncoding) -> Result<String, EncodingError> {
    let marked = Encoding::for_bom(bytes).map(|(encoding, _)| encoding);
    let utf8_length = Encoding::utf8_valid_up_to(bytes);
    let is_windows_1252 = other == OtherEncoding::Windows1252 && utf8_length < bytes.len();
    let encoding = marked.unwrap_or(if is_windows_1252 { WINDOWS_1252 } else { UTF_8 });
    let (text, is_malformed) = encoding.decode_with_bom_removal(bytes);
    if text.contains('\0') {
        return Err(EncodingError::Binary);
    }
    if is_malformed && encoding == UTF_8 {
        let line = memchr::memchr_iter(b'\n', &bytes[..utf8_length]).count() + 1;
        return Err(EncodingError::NotUtf8 { line });
    }
    if is_malformed {
        return Err(EncodingError::Utf16);
    }
    let text = text.trim_start_matches('\u{FEFF}');
    Ok(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text.to_owned() })
}

/// Returns true for invisible zero-width characters: zero-width spaces and joiners, direction marks, soft
/// hyphens and tags. Use `char::is_whitespace` to detect other Unicode spaces.
pub fn is_invisible(character: char) -> bool {
    matches!(
        character,
        '\u{AD}' | '\u{34F}' | '\u{61C}' | '\u{115F}' | '\u{1160}' | '\u{17B4}' | '\u{17B5}' | '\u{180E}'
            | '\u{200B}'..='\u{200F}' | '\u{202A}'..='\u{202E}' | '\u{2060}'..='\u{206F}' | '\u{3164}'
            | '\u{FEFF}' | '\u{FFA0}' | '\u{FFF9}'..='\u{FFFB}' | '\u{1D173}'..='\u{1D17A}'
            | '\u{E0000}'..='\u{E007F}'
    )
}

/// Removes invisible characters and converts Unicode spaces to ASCII. Use this for values that never contain
/// such characters on purpose: addresses, amounts, recovery phrases and list entries.
pub fn plain(text: &str) -> Cow<'_, str> {
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    let seen = text.chars().filter(|character| !is_invisible(*character));
    Cow::Owned(seen.map(to_ascii_whitespace).collect())
}

/// Returns the lines of a list with their 1-based line numbers. Skips empty lines and lines that begin with
/// `#`.
pub fn entries(text: &str) -> impl Iterator<Item = (usize, Cow<'_, str>)> {
    let lines = text.lines().enumerate().map(|(index, line)| {
        let line = match plain(line) {
            Cow::Borrowed(line) => Cow::Borrowed(line.trim()),
            Cow::Owned(line) => Cow::Owned(line.trim().to_owned()),
        };
        (index + 1, line)
    });
    lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
}

/// Replaces invisible characters between the values of a JSON document with plain spaces.
pub fn json(text: &str) -> Cow<'_, str> {
    normalise_outside_strings(
        text,
        |rest| if rest.starts_with('"') { end_of_string(rest, "\"", true) } else { 0 },
    )
}

/// Replaces invisible characters between the values of a TOML document with plain spaces.
pub fn toml(text: &str) -> Cow<'_, str> {
    normalise_outside_strings(text, |rest| match rest.as_bytes() {
        [b'#', ..] => rest.find('\n').unwrap_or(rest.len()),
        [b'"', b'"', b'"', ..] => end_of_string(rest, "\"\"\"", true),
        [b'\'', b'\'', b'\'', ..] => end_of_string(rest, "\'\'\'", false),
        [b'"', ..] => end_of_string(rest, "\"", true),
        [b'\'', ..] => end_of_string(rest, "\'", false),
        _ => 0,
    })
}

/// Replaces invisible characters and Unicode spaces with ASCII whitespace, except inside strings and
/// comments. `untouched` receives the remaining text, and returns the length of the string or comment at its
/// start, or 0 if there is none.
fn normalise_outside_strings(text: &str, untouched: impl Fn(&str) -> usize) -> Cow<'_, str> {
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    let mut cleaned = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(character) = rest.chars().next() {
        let length = match untouched(rest) {
            0 => {
                cleaned.push(if is_invisible(character) { ' ' } else { to_ascii_whitespace(character) });
                character.len_utf8()
            }
            length => {
                cleaned.push_str(&rest[..length]);
                length
            }
        };
        rest = &rest[length..];
    }
    Cow::Owned(cleaned)
}

/// Returns the length of the string literal at the start of `text`, including its quotes. An unterminated
/// literal extends to the end of `text`.
fn end_of_string(text: &str, quote: &str, has_escapes: bool) -> usize {
    let mut at = quote.len();
    while let Some(rest) = text.get(at..).filter(|rest| !rest.is_empty()) {
        if rest.starts_with(quote) {
            return at + quote.len();
        }
        let escape = usize::from(has_escapes && rest.starts_with('\\'));
        at += rest.chars().take(1 + escape).map(char::len_utf8).sum::<usize>();
    }
    text.len()
}

/// Converts a non-ASCII space or line ending to its ASCII equivalent. Other characters are returned
/// unchanged.
fn to_ascii_whitespace(character: char) -> char {
    match character {
        '\u{85}' | '\u{2028}' | '\u{2029}' => '\n',
        _ if character.is_whitespace() && !character.is_ascii() => ' ',
        _ => character,
    }
}

/// An error from parsing hex. The input may be a secret, so the error never quotes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum HexError {
    /// A character is not a hex digit.
    #[error("line {line}, column {column} is not a hex digit")]
    Digit {
        /// The 1-based line number of the invalid character.
        line: usize,
        /// The 1-based column of the invalid character, counted in characters.
        column: usize,
    },
    /// The number of digits is odd.
    #[error("{0} hex digits are an odd number: one is missing, or there is one too many")]
    Odd(usize),
    /// The input contains no hex digits.
    #[error("there are no hex digits")]
    Empty,
}

/// Parses hex digits into bytes. Accepts an optional `0x` prefix, surrounding quotes and line breaks.
pub fn hex(text: &str) -> Result<Vec<u8>, HexError> {
    let text = plain(text);
    let is_around = |character: char| character.is_whitespace() || matches!(character, '"' | '\'');
    let whole = text.trim_end_matches(is_around);
    let mut start = whole.len() - whole.trim_start_matches(is_around).len();
    if whole[start..].starts_with("0x") || whole[start..].starts_with("0X") {
        start += 2;
    }
    let mut bytes = Vec::with_capacity((whole.len() - start) / 2);
    let mut count = 0;
    let mut high = 0;
    for (at, character) in whole.char_indices().skip_while(|(at, _)| *at < start) {
        if character.is_whitespace() {
            continue;
        }
        let digit = character.to_digit(16).and_then(|digit| u8::try_from(digit).ok());
        let digit = digit.ok_or_else(|| invalid_digit_error(&whole[..at]))?;
        if count % 2 == 0 {
            high = digit << 4;
        } else {
            bytes.push(high | digit);
        }
        count += 1;
    }
    match count {
        0 => Err(HexError::Empty),
        count if count % 2 == 1 => Err(HexError::Odd(count)),
        _ => Ok(bytes),
    }
}

fn invalid_digit_error(before: &str) -> HexError {
    let line = before.rsplit('\n').next().unwrap_or_default();
    HexError::Digit { line: before.matches('\n').count() + 1, column: line.chars().count() + 1 }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    const TEXT: &str = "{\n  \"name\": \"Zürich\"\n}\n";

    fn utf16_bytes(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn text_decodes_identically_from_every_supported_encoding() {
        let windows = TEXT.replace('\n', "\r\n");
        let saved = [
            TEXT.as_bytes().to_vec(),
            ["\u{FEFF}", TEXT].concat().into_bytes(),
            ["\u{FEFF}", &windows].concat().into_bytes(),
            TEXT.replace('\n', "\r").into_bytes(),
            utf16_bytes(&["\u{FEFF}", &windows].concat(), u16::to_le_bytes),
            utf16_bytes(&["\u{FEFF}", TEXT].concat(), u16::to_be_bytes),
        ];
        for bytes in saved {
            assert_eq!(decode(&bytes, OtherEncoding::Reject).as_deref(), Ok(TEXT), "{bytes:?}");
        }
    }

    #[test]
    fn binary_data_and_invalid_encodings_are_rejected_with_specific_errors() {
        let decode = |bytes: &[u8]| decode(bytes, OtherEncoding::Reject);
        assert_eq!(decode(&utf16_bytes(TEXT, u16::to_le_bytes)), Err(EncodingError::Binary));
        assert_eq!(decode(b"one\ntwo\nZ\xFCrich"), Err(EncodingError::NotUtf8 { line: 3 }));
        assert_eq!(decode(&[0xFF, 0xFE, 0, 0, b'a', 0, 0, 0]), Err(EncodingError::Binary));
        assert_eq!(decode(&[0xFF, 0xFE, b'a', 0, b'b']), Err(EncodingError::Utf16));
        assert_eq!(decode(b"PK\x03\x04\0\0\xFF"), Err(EncodingError::Binary));
        assert_eq!(decode(b"ab\0cd"), Err(EncodingError::Binary));
    }

    #[test]
    fn an_oversized_file_is_rejected_with_an_error_that_names_it() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("list.txt");
        std::fs::write(&path, "12345").unwrap();
        assert_eq!(read_text(&path, 5).unwrap(), "12345");
        let refused = read_text(&path, 4).unwrap_err().to_string();
        assert!(refused.contains("list.txt") && refused.contains("4 bytes"), "{refused}");
        // An endless file is rejected too.
        assert_matches!(read_bytes(Path::new("/dev/zero"), 1000), Err(FileError::TooLarge { .. }));
    }

    #[test]
    fn a_json_error_reports_its_line() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("Box.json");
        std::fs::write(&path, "{\n  \"a\": 1,\n}").unwrap();
        let refused = read_json::<serde_json::Value>(&path, 100).unwrap_err().to_string();
        assert!(refused.contains("Box.json") && refused.contains("line 3"), "{refused}");
    }

    #[test]
    fn invisible_characters_are_ignored_between_json_and_toml_values_but_kept_in_strings() {
        let seen = "{ \"a\u{200B}b\": \"no\u{A0}break \\\" \u{202E}\", \"c\": 1 }";
        let pasted =
            seen.replacen("{ ", "{\u{A0}", 1).replace(", ", ",\u{200B}").replace(": 1", ":\u{2003}1");
        assert_eq!(json(&pasted), seen);
        let read: serde_json::Value = serde_json::from_str(&json(&pasted)).unwrap();
        assert_eq!(read["a\u{200B}b"], "no\u{A0}break \" \u{202E}");

        let pasted =
            "name\u{A0}= 'C:\\\u{A0}'\u{200B} # it's\u{A0}so\na\u{A0}= \"\"\"\u{A0}\"x\"\n\"\"\"\nb =\u{A0}1";
        let read: ::toml::Table = toml(pasted).parse().unwrap();
        assert_eq!(read["name"].as_str(), Some("C:\\\u{A0}"));
        assert_eq!(read["a"].as_str(), Some("\u{A0}\"x\"\n"));
        assert_eq!(read["b"].as_integer(), Some(1));
        for broken in ["{\"\u{A0}", "\"\\", "\u{A0}'", "\"\"\"\u{A0}"] {
            assert!(json(broken).len() <= broken.len() && toml(broken).len() <= broken.len());
        }
    }

    #[test]
    fn a_list_is_read_line_by_line() {
        let text = "# owners\n\n\u{200B}a=1\u{A0}\n  b=2  \n\u{A0}\n";
        let lines: Vec<_> = entries(text).map(|(number, line)| (number, line.into_owned())).collect();
        assert_eq!(lines, [(3, "a=1".to_owned()), (4, "b=2".to_owned())]);
    }

    #[test]
    fn hex_may_have_a_prefix_quotes_and_whitespace_but_no_invalid_digits() {
        for text in ["0x0aFF10", "0aff10\n", "\"0x0aff10\"", " 0X0a\nff\n10 ", "\u{200B}0x0aff\u{A0}10"] {
            assert_eq!(hex(text), Ok(vec![10, 255, 16]), "{text:?}");
        }
        assert_eq!(hex("0x0a\n0x0b"), Err(HexError::Digit { line: 2, column: 2 }));
        assert_eq!(hex("0a0"), Err(HexError::Odd(3)));
        assert_eq!(hex(" 0x "), Err(HexError::Empty));
    }

    #[cfg(unix)]
    #[test]
    fn a_pipe_is_read_like_a_file() {
        let (reader, mut writer) = std::io::pipe().unwrap();
        std::io::Write::write_all(&mut writer, b"\xEF\xBB\xBFone\r\n").unwrap();
        drop(writer);
        let path = format!("/dev/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&reader));
        assert_eq!(read_text(Path::new(&path), 100).unwrap(), "one\n");
    }
}

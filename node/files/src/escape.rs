//! Escapes untrusted text from files, nodes and contracts so that it is safe to print to a terminal or the
//! log.
//!
//! Control characters, escape codes, direction marks and invisible characters are escaped (`\u{202e}`),
//! because they could reverse, hide or forge the surrounding text. Ordinary text in any script is left
//! unchanged, including its combining marks and joiners. Rust's `{:?}` is unsuitable because it escapes the
//! vowel signs of Hindi and Thai.

use std::borrow::Cow;

use crate::read::is_invisible;

/// The flag emoji of England, Scotland and Wales. These are the only emoji that contain invisible tag
/// characters.
const FLAGS: [&str; 3] = [
    "🏴\u{e0067}\u{e0062}\u{e0065}\u{e006e}\u{e0067}\u{e007f}",
    "🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}",
    "🏴\u{e0067}\u{e0062}\u{e0077}\u{e006c}\u{e0073}\u{e007f}",
];

/// Escapes `text` for display on a single line.
pub fn escape_line(text: &str) -> Cow<'_, str> {
    escape(text, char::is_control)
}

/// Escapes `text`, including its quotes and backslashes, and wraps it in double quotes.
pub fn escape_and_quote(text: &str) -> String {
    format!("\"{}\"", escape(text, |character| character.is_control() || matches!(character, '"' | '\\')))
}

/// Escapes a multi-line message for display, keeping its line breaks and tabs.
pub fn escape_multiline(text: &str) -> Cow<'_, str> {
    escape(text, |character| character.is_control() && !matches!(character, '\n' | '\t'))
}

/// Escapes a JSON document for display, using JSON's own escape syntax. The document stays valid, because
/// characters that are unsafe for a terminal can only occur inside its strings.
pub fn escape_json(text: &str) -> Cow<'_, str> {
    let is_escaped = |character| is_hidden(character) || matches!(character, '\u{7f}'..='\u{9f}');
    if !text.contains(is_escaped) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len() + 8);
    let mut units = [0; 2];
    for character in text.chars() {
        if is_escaped(character) {
            shown.extend(character.encode_utf16(&mut units).iter().map(|unit| format!("\\u{unit:04x}")));
        } else {
            shown.push(character);
        }
    }
    Cow::Owned(shown)
}

fn escape(text: &str, is_refused: impl Fn(char) -> bool) -> Cow<'_, str> {
    let is_plain = |character| !is_refused(character) && !is_hidden(character);
    if text.chars().all(is_plain) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len() + 8);
    let mut before = ' ';
    let mut rest = text;
    while let Some(character) = rest.chars().next() {
        let flag = FLAGS.into_iter().find(|flag| rest.starts_with(flag));
        let (piece, after) = rest.split_at(flag.map_or(character.len_utf8(), str::len));
        if is_plain(character) || is_legitimate_joiner(before, character, after.chars().next().unwrap_or(' '))
        {
            escaped.push_str(piece);
        } else {
            escaped.extend(character.escape_default());
        }
        before = character;
        rest = after;
    }
    Cow::Owned(escaped)
}

fn is_hidden(character: char) -> bool {
    is_invisible(character) || matches!(character, '\u{2028}' | '\u{2029}')
}

/// Returns true if `character` is a zero-width joiner or non-joiner in a legitimate position. Persian, Indic
/// scripts and many emoji use joiners between characters. An Indic word may also end with a virama and a
/// joiner.
fn is_legitimate_joiner(before: char, character: char, after: char) -> bool {
    let is_virama = matches!(before, '\u{900}'..='\u{D7F}' if u32::from(before) % 0x80 == 0x4D);
    matches!(character, '\u{200C}' | '\u{200D}')
        && (is_virama || may_adjoin_joiner(before) && may_adjoin_joiner(after))
}

fn may_adjoin_joiner(character: char) -> bool {
    matches!(character, '\u{620}'..='\u{1AFF}' | '\u{2190}'..='\u{2BFF}' | '\u{FE0F}' | '\u{1F000}'..='\u{1FAFF}')
        && !is_hidden(character)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_and_invisible_characters_are_escaped() {
        for (text, escaped) in [
            ("rent \u{202e}0001 syn", "rent \\u{202e}0001 syn"),
            ("a\nto  mallory", "a\\nto  mallory"),
            ("\u{1b}[2J\r\u{7}", "\\u{1b}[2J\\r\\u{7}"),
            ("pay\u{200b}pal\u{feff}\u{ad}", "pay\\u{200b}pal\\u{feff}\\u{ad}"),
            ("a\u{200d}b \u{2066}x\u{2028}", "a\\u{200d}b \\u{2066}x\\u{2028}"),
            ("🏴\u{e0061}\u{e007f}", "🏴\\u{e0061}\\u{e007f}"),
        ] {
            assert_eq!(escape_line(text), escaped);
        }
        assert_eq!(escape_multiline("one\n\u{1b}two"), "one\n\\u{1b}two");
        assert_eq!(escape_and_quote("a\" \\n\n"), r#""a\" \\n\n""#);
        assert_eq!(escape_json("\"\u{9b}\u{202e}ä\""), r#""\u009b\u202eä""#);
    }

    #[test]
    fn ordinary_text_in_any_script_is_not_escaped() {
        for text in [
            "Zürich, Straße 5",
            "家賃",
            "हिन्दी मुद्रा",
            "น้ำดื่ม",
            "Vie\u{323}\u{302}t",
            "അവന\u{d4d}\u{200d}",
            FLAGS[1],
            "квартира",
            "می\u{200c}خواهم",
            "क\u{94d}\u{200d}ष",
            "👩\u{200d}🚀",
            "❤\u{fe0f}",
        ] {
            assert_eq!(escape_line(text), text);
            assert_eq!(escape_and_quote(text), format!("\"{text}\""));
        }
    }
}

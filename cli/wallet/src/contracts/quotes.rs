//! Splits list arguments into their values and removes quotes. Lists may be copied from Remix, block
//! explorers, Python or emails.
//!
//! A single quote opens a string only at the start of a value, so the apostrophe in `don't` is an ordinary
//! character. A double quote opens a string anywhere.

/// Each opening quotation mark with the marks that can close it. Languages and word processors pair them in
/// different ways.
const QUOTES: [(char, &str); 12] = [
    ('"', "\""),
    ('\'', "'"),
    ('“', "”“"),
    ('”', "”"),
    ('„', "“”"),
    ('‘', "’‘"),
    ('’', "’"),
    ('‚', "‘’"),
    ('«', "»"),
    ('»', "«"),
    ('‹', "›"),
    ('›', "‹"),
];

/// Splits `text` at the commas that are outside brackets and quotes.
///
/// # Errors
/// Fails if brackets or quotes are unbalanced.
pub(super) fn split(text: &str) -> Result<Vec<&str>, String> {
    split_at_commas(text, false)
}

/// Splits the contents of an object into its `name: value` members.
///
/// # Errors
/// Fails in the same cases as [`split`].
pub(super) fn split_members(text: &str) -> Result<Vec<&str>, String> {
    split_at_commas(text, true)
}

fn split_at_commas(text: &str, is_object: bool) -> Result<Vec<&str>, String> {
    if text.trim().is_empty() {
        return Ok(Vec::new());
    }
    let mut from = 0;
    let mut parts = Vec::new();
    for at in top_level_offsets(text, ',', is_object)? {
        parts.push(&text[from..at]);
        from = at + 1;
    }
    parts.push(&text[from..]);
    Ok(parts)
}

/// Splits `name: value` into the name and the value.
pub(super) fn split_name_and_value(text: &str) -> Option<(&str, &str)> {
    let at = *top_level_offsets(text, ':', true).ok()?.first()?;
    Some((&text[..at], &text[at + 1..]))
}

/// Returns the byte offsets of the character `mark` outside brackets and quotes. Inside an object, a quoted
/// value can also start after a colon.
fn top_level_offsets(text: &str, mark: char, is_object: bool) -> Result<Vec<usize>, String> {
    let unbalanced = || format!("the brackets or quotes in {text:?} do not match");
    let mut places = Vec::new();
    let mut open = Vec::new();
    let mut closing = None;
    let mut is_escaped = false;
    let mut begins = true;
    for (at, letter) in text.char_indices() {
        if let Some(closers) = closing {
            match letter {
                _ if is_escaped => is_escaped = false,
                '\\' => is_escaped = true,
                _ if str::contains(closers, letter) => closing = None,
                _ => {}
            }
            continue;
        }
        let is_quote = begins || letter == '"';
        closing = if is_quote { closing_quotes(letter) } else { None };
        match letter {
            '[' => open.push(']'),
            '(' => open.push(')'),
            '{' => open.push('}'),
            ']' | ')' | '}' if open.pop() != Some(letter) => return Err(unbalanced()),
            _ if letter == mark && open.is_empty() => places.push(at),
            _ => {}
        }
        let is_in_object = open.last().map_or(is_object, |close| *close == '}');
        begins = "[({,".contains(letter) || letter == ':' && is_in_object || begins && letter.is_whitespace();
    }
    if closing.is_some() || !open.is_empty() { Err(unbalanced()) } else { Ok(places) }
}

fn closing_quotes(letter: char) -> Option<&'static str> {
    QUOTES.iter().find_map(|(open, closers)| (*open == letter).then_some(*closers))
}

/// Removes the quotes around a value. Inside quotes, backslash escapes work as in JSON and Python.
///
/// # Errors
/// Fails if the closing quote is missing or followed by more text, or if an escape is invalid.
pub(super) fn unquote(text: &str) -> Result<String, String> {
    let text = text.trim();
    let mut letters = text.chars();
    let Some(closers) = letters.next().and_then(closing_quotes) else { return Ok(text.to_owned()) };
    let damaged = || format!("{text} is not a quoted string");
    // Rewrite the text as a JSON string, so that serde_json can decode the escapes.
    let mut json = String::from('"');
    loop {
        match letters.next().ok_or_else(damaged)? {
            letter if closers.contains(letter) => break,
            '"' => json.push_str("\\\""),
            '\\' => match letters.next().ok_or_else(damaged)? {
                'x' => json.push_str("\\u00"),
                letter if letter != '"' && closing_quotes(letter).is_some() => json.push(letter),
                letter => json.extend(['\\', letter]),
            },
            letter => json.push(letter),
        }
    }
    json.push('"');
    match letters.next() {
        None => serde_json::from_str(&json).map_err(|_| damaged()),
        Some(_) => Err(damaged()),
    }
}

/// Checks a comma-separated list of numbers for commas that may be thousands separators.
///
/// Returns a warning for input such as `2,500e18`, which is parsed as two numbers but looks like one.
///
/// # Errors
/// Fails if a comma is probably a thousands separator: the spacing is inconsistent, as in `1,000, 2,500`, or
/// a group has a leading zero, as in `1,000`.
pub(super) fn check_thousands_separators(parts: &[&str]) -> Result<Option<String>, String> {
    let mut runs: Vec<Vec<&str>> = Vec::new();
    for part in parts {
        match runs.last_mut() {
            Some(run) if !part.starts_with(char::is_whitespace) => run.push(part),
            _ => runs.push(vec![part]),
        }
    }
    let several = runs.len() > 1;
    let may_be_one = |run: &&Vec<&str>| {
        run.len() > 1
            && may_precede_separator(run[0].trim())
            && run[1..].iter().all(|piece| may_follow_separator(piece))
    };
    let Some(run) = runs.iter().find(may_be_one) else { return Ok(None) };
    let text = run.join(",");
    let whole = run.concat();
    let apart = run.join(", ");
    let text = text.trim();
    let whole = whole.trim();
    let apart = apart.trim();
    let count = run.len();
    if several || run[1..].iter().any(|piece| piece.starts_with('0')) {
        return Err(format!("{text:?} can be one number or {count}: write {whole} or {apart}"));
    }
    // `100,200` looks like a list. `2,500` and `100,200e18` do not: their parts differ in form.
    Ok(run
        .iter()
        .any(|part| part.trim().len() != 3)
        .then(|| format!("{text} is read as {count} numbers: {apart}; for one number, write {whole}")))
}

/// Returns true if `text` could precede a thousands separator: one to three digits without a leading zero.
fn may_precede_separator(text: &str) -> bool {
    let digits = text.trim_start_matches('-');
    (1..=3).contains(&digits.len())
        && digits.bytes().all(|byte| byte.is_ascii_digit())
        && !digits.starts_with('0')
}

/// Returns true if `text` could follow a thousands separator, because it starts with exactly three digits.
fn may_follow_separator(text: &str) -> bool {
    text.bytes().take_while(u8::is_ascii_digit).count() == 3
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_split_at_commas_outside_quotes_and_brackets() {
        for (text, parts) in [
            ("", &[][..]),
            ("a, b", &["a", "b"]),
            ("[1, 2], (3, 4)", &["[1, 2]", "(3, 4)"]),
            (
                "'a, b', \"c, d\", “e, f”, „g, h“, «i, j»",
                &["'a, b'", "\"c, d\"", "“e, f”", "„g, h“", "«i, j»"],
            ),
            ("don't, won't", &["don't", "won't"]),
            ("{'a': 'b, c', d: [‘e, f’]}, g", &["{'a': 'b, c', d: [‘e, f’]}", "g"]),
            (r"'it\'s, fine', b", &[r"'it\'s, fine'", "b"]),
        ] {
            let found: Vec<&str> = split(text).unwrap().into_iter().map(str::trim).collect();
            assert_eq!(found, parts, "{text}");
        }
        for text in ["'a, b", "[1, 2", "(1]", "“a\", b"] {
            assert!(split(text).unwrap_err().contains("do not match"), "{text}");
        }
        assert_eq!(split_name_and_value("'to: me': \"a:b\""), Some(("'to: me'", " \"a:b\"")));
        assert_eq!(split_name_and_value("alone"), None);
    }

    #[test]
    fn unquoting_strips_quotes_and_resolves_escapes() {
        for (text, value) in [
            ("plain", "plain"),
            (" don't ", "don't"),
            ("'a \"b\"'", "a \"b\""),
            ("“Gold”", "Gold"),
            ("„Gold“", "Gold"),
            ("‘it is’", "it is"),
            (r#""tab\t \u00e4 \"""#, "tab\t ä \""),
            (r"'it\'s \x41 \\ \n'", "it's A \\ \n"),
            ("''", ""),
        ] {
            assert_eq!(unquote(text).as_deref(), Ok(value), "{text}");
        }
        for text in ["\"a\"b", "'a", "'it's'", r"'\q'", "“a\""] {
            assert!(unquote(text).unwrap_err().contains("not a quoted string"), "{text}");
        }
    }

    #[test]
    fn commas_that_may_be_thousands_separators_are_rejected_in_lists() {
        let check = |text: &str| check_thousands_separators(&split(text).unwrap());
        for text in ["1,000, 2,500", "1,000", "12,345, 7", "5, 1,234,567", "10,050", "-1,000.5syn"] {
            let error = check(text).unwrap_err();
            assert!(error.contains("can be one number or"), "{text}: {error}");
        }
        assert!(check("1,000, 2").unwrap_err().ends_with("write 1000 or 1, 000"));
        for text in [
            "",
            "1",
            "100,200",
            "1, 2,3",
            "100, 200, 300",
            "0,100, 200",
            "007,008",
            "1000,2000, 3000",
            "a,100, b",
        ] {
            assert_eq!(check(text), Ok(None), "{text}");
        }
        for text in ["2,500", "2,500e18", "100,200syn", "1,234,567e6"] {
            assert!(check(text).unwrap().unwrap().contains("for one number, write"), "{text}");
        }
    }
}

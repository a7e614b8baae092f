//! Quotes the arguments of suggested commands. Users paste these commands into a shell, and a name in them
//! may come from an untrusted source.

use std::fmt::Display;

/// Quotes a name or a path so that a shell reads it as one literal word. The result has no control
/// characters.
pub fn shell_quote(word: impl Display) -> String {
    let word = word.to_string();
    let is_plain = |letter: char| letter.is_alphanumeric() || "/.:_-+@%,=".contains(letter);
    if !word.is_empty() && !word.starts_with('=') && word.chars().all(is_plain) {
        return word;
    }
    if !word.contains(char::is_control) {
        // fish reads a backslash as an escape even between single quotes.
        let piece =
            |letter: char| if "'\\".contains(letter) { format!("'\\{letter}'") } else { letter.to_string() };
        return format!("'{}'", String::from_iter(word.chars().map(piece)));
    }
    // No quote remains inside, so a shell without `$'…'` still sees one word, and runs nothing in it.
    let piece = |byte: u8| {
        if byte.is_ascii_alphanumeric() { char::from(byte).to_string() } else { format!("\\{byte:03o}") }
    };
    format!("$'{}'", String::from_iter(word.bytes().map(piece)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_parses_each_quoted_word_back_to_the_original() {
        assert_eq!(shell_quote("net/zürich-1.toml"), "net/zürich-1.toml");
        for word in [
            "",
            "~",
            "a=~",
            "Smith & Sons",
            "$(echo a)",
            "`echo a`",
            "it's",
            "a\\'b",
            "*",
            "é\n1'",
            "\x1b[2J",
        ] {
            let quoted = shell_quote(word);
            assert!(!quoted.contains(char::is_control));
            let shell = std::process::Command::new("bash")
                .arg("-c")
                .arg(format!("printf '<%s>' {quoted} end"))
                .output();
            assert_eq!(String::from_utf8(shell.unwrap().stdout).unwrap(), format!("<{word}><end>"));
        }
    }
}

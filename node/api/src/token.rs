//! Defines the prefix of the access tokens that `synod node token` creates, and redacts tokens from messages.

/// The prefix of every access token. It allows a token that was pasted in the wrong place to be recognised
/// and redacted.
pub const PREFIX: &str = "synod_token_";

const HIDDEN: &str = "***";

/// Returns `text` with all access tokens, and the `user:password` part of any URL, replaced by `***`.
pub fn redacted(text: &str) -> String {
    text.split_inclusive(char::is_whitespace)
        .map(|word| redact_tokens(&redact_url_credentials(word)))
        .collect()
}

fn redact_url_credentials(word: &str) -> String {
    let url = word.split_once("://").and_then(|(scheme, rest)| Some((scheme, rest.rsplit_once('@')?.1)));
    url.map_or_else(|| word.to_owned(), |(scheme, host)| format!("{scheme}://{HIDDEN}@{host}"))
}

fn redact_tokens(word: &str) -> String {
    let mut parts = word.split(PREFIX);
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |shown, part| {
        match part.trim_start_matches(|character: char| character.is_ascii_alphanumeric()) {
            rest if rest == part => shown + PREFIX + rest,
            rest => shown + HIDDEN + rest,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redaction_hides_only_url_credentials_and_access_tokens() {
        for (text, shown) in [
            ("unexpected 'https://al:p@ss/1@node:443' found", "unexpected 'https://***@node:443' found"),
            ("synod_token_0a1b: no such file\n", "***: no such file\n"),
            ("\"al:synod_token_0a1b,synod_token_2c\"", "\"al:***,***\""),
            ("http://node  or al@example, synod_token_…", "http://node  or al@example, synod_token_…"),
        ] {
            assert_eq!(redacted(text), shown);
        }
    }
}

//! Detects and parses the formats in which users keep an account's secret: recovery phrases, hex keys, key
//! files, Ethereum keystores, and this wallet's own output.

use serde::Deserialize;
use serde::de::IgnoredAny;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::keyfile::{AccountKey, KeyFile, KeyFileError};
use synod_files::read::{self, HexError};
use synod_types::address::format_address;
use synod_types::ethereum::EthereumKey;
use synod_types::{Address, SecretKey};
use synod_wallet::keys::mnemonic::{Kind, Words, WordsError};
use synod_wallet::keys::v3::{self, KeystoreError};
use zeroize::Zeroizing;

use super::terminal::Next;

/// The length of a seed or private key, in hex digits.
const SEED_DIGITS: usize = 64;

/// An account secret, parsed from the user's input.
pub(crate) enum Secret {
    /// A private key that is known to be either a native (ed25519) or an Ethereum key, so that no guess is
    /// needed.
    Key(AccountKey),
    /// A recovery phrase or hex key that could belong to either a native (ed25519) or an Ethereum account.
    /// Holds the native key, and the address that Ethereum tools derive from the same secret.
    Either(AccountKey, Option<Address>),
    /// A Synod key file, still encrypted with its password.
    File(KeyFile),
    /// An Ethereum version 3 keystore, still encrypted with its password.
    Ethereum(v3::Keystore),
}

/// Selects which account to import from a secret that can derive several.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Choice {
    /// The account kind given with `--kind`, if any.
    pub(crate) kind: Option<Kind>,
    /// The index of the account to derive from a recovery phrase.
    pub(crate) index: u32,
}

/// Decides whether `text` is an incomplete secret, and if so returns a prompt for the rest.
///
/// The first 12 of 24 words can also be a valid recovery phrase, so call this only once input has stopped
/// arriving.
pub(crate) fn prompt_if_incomplete(text: &str, choice: Choice) -> Next {
    if text.contains('{') {
        let document = serde_json::from_str::<IgnoredAny>(&read::json(text));
        return if document.is_err_and(|error| error.is_eof()) {
            Next::More("The JSON document is incomplete. Type the rest, or press Enter to stop:".to_owned())
        } else {
            Next::End
        };
    }
    if let Some(digits) = count_hex_digits(text).filter(|digits| *digits < SEED_DIGITS) {
        return Next::More(format!(
            "{digits} of {SEED_DIGITS} hex digits so far. Type the rest, or press Enter to stop:"
        ));
    }
    let count = Words::count(text);
    let may_go_on = matches!(
        Words::parse(text),
        Err(WordsError::Count(_) | WordsError::Numbers(_) | WordsError::Checksum) if (1..24).contains(&count)
    );
    if !may_go_on || parse_secret(text, choice).is_ok() {
        return Next::End;
    }
    let words = if count == 1 { "word" } else { "words" };
    Next::More(format!(
        "{count} {words} so far, which is not a complete recovery phrase. Type the next words, or \
         press Enter to stop:"
    ))
}

/// Returns the number of hex digits in `text`, or `None` if it is not hex.
fn count_hex_digits(text: &str) -> Option<usize> {
    match read::hex(text).map(Zeroizing::new) {
        _ if !text.contains(|character: char| character.is_ascii_digit()) => None,
        Ok(bytes) => Some(bytes.len() * 2),
        Err(HexError::Odd(count)) => Some(count),
        Err(_) => None,
    }
}

/// Returns the only line of `text` that consists of 64 hex digits. This finds the seed when the user has
/// pasted the output of `wallet export` together with its warning message.
fn seed_line(text: &str) -> Option<&str> {
    let mut seeds = text.lines().filter(|line| count_hex_digits(line) == Some(SEED_DIGITS));
    let seed = seeds.next()?;
    seeds.next().is_none().then_some(seed)
}

/// Parses a secret in any supported format.
///
/// # Errors
/// Fails if `text` is not a valid secret, or if `choice` does not apply to it.
pub(crate) fn parse_secret(text: &str, choice: Choice) -> Outcome<Secret> {
    let text = text.trim();
    if text.is_empty() {
        return Err(Failure::usage(codes::NO_SECRET, "there is nothing to import: the input is empty")
            .hint("provide a recovery phrase of 12 to 24 words, 64 hex digits, or a key file"));
    }
    // Only JSON contains a brace. Searching the whole text gives JSON with stray leading characters a JSON
    // error.
    if text.contains('{') {
        return parse_json_document(text, choice);
    }
    let text = seed_line(text).unwrap_or(text);
    if text.bytes().any(|byte| byte.is_ascii_digit()) {
        match read::hex(text).map(Zeroizing::new) {
            Ok(bytes) => {
                let digits = parse_seed(&bytes, choice.index)?;
                return match choice.kind {
                    Some(kind) => key_of(&digits, kind).map(Secret::Key),
                    None => secret_of_either_kind(|kind| key_of(&digits, kind)),
                };
            }
            Err(error) if !text.contains(char::is_whitespace) => {
                return Err(Failure::usage(codes::BAD_SEED, format!("a seed is 64 hex digits: {error}")));
            }
            Err(_) => {}
        }
    }
    let words = parse_recovery_phrase(text)?;
    match choice.kind {
        Some(kind) => Ok(Secret::Key(words.account_key(kind, choice.index))),
        None => secret_of_either_kind(|kind| Ok(words.account_key(kind, choice.index))),
    }
}

fn secret_of_either_kind(key: impl Fn(Kind) -> Outcome<AccountKey>) -> Outcome<Secret> {
    Ok(Secret::Either(key(Kind::Native)?, key(Kind::Ethereum).ok().map(|key| key.address())))
}

fn parse_recovery_phrase(text: &str) -> Outcome<Words> {
    Words::parse(text).map_err(|error| {
        Failure::usage(codes::BAD_MNEMONIC, error.to_string())
            .hint("provide a recovery phrase of 12 to 24 words, 64 hex digits, or a key file")
    })
}

fn parse_seed(bytes: &[u8], index: u32) -> Outcome<Zeroizing<[u8; 32]>> {
    if index != 0 {
        return Err(Failure::usage(
            codes::BAD_INDEX,
            "--index works only with a recovery phrase; a seed has just one account",
        ));
    }
    <[u8; 32]>::try_from(bytes).map(Zeroizing::new).map_err(|_| {
        let given = bytes.len() * 2;
        Failure::usage(codes::BAD_SEED, format!("a seed has {SEED_DIGITS} hex digits, not {given}"))
    })
}

/// Builds an account key of the given kind from 32 secret bytes.
///
/// # Errors
/// Fails if an Ethereum key is requested and the bytes are not a valid secp256k1 key.
fn key_of(secret: &[u8; 32], kind: Kind) -> Outcome<AccountKey> {
    match kind {
        Kind::Native => Ok(AccountKey::Native(SecretKey::from_seed(secret))),
        Kind::Ethereum => EthereumKey::from_bytes(secret)
            .map(AccountKey::Ethereum)
            .ok_or_else(|| Failure::usage(codes::BAD_SEED, "these digits are not a secp256k1 key")),
    }
}

/// The output of `wallet new --json` and `wallet export --json`.
#[derive(Deserialize)]
struct ExportedSecret {
    address: Option<String>,
    mnemonic: Option<String>,
    seed: Option<String>,
}

/// Reads a JSON document: a key file, or the output of `wallet new` or `wallet export`.
fn parse_json_document(text: &str, choice: Choice) -> Outcome<Secret> {
    let text = read::json(text);
    let Ok(exported) = serde_json::from_str::<ExportedSecret>(&text) else { return parse_key_file(&text) };
    let index = choice.index;
    let (key, named): (Box<dyn Fn(Kind) -> Outcome<AccountKey>>, _) =
        match (exported.mnemonic.map(Zeroizing::new), exported.seed.map(Zeroizing::new)) {
            // The document has the address of the first account only.
            (Some(mnemonic), _) => {
                let words = parse_recovery_phrase(&mnemonic)?;
                let named = if index == 0 { exported.address } else { None };
                (Box::new(move |kind| Ok(words.account_key(kind, index))), named)
            }
            (None, Some(digits)) => {
                let bytes = read::hex(&digits).map(Zeroizing::new);
                let bytes =
                    bytes.map_err(|error| Failure::usage(codes::BAD_SEED, format!("seed: {error}")))?;
                let secret = parse_seed(&bytes, index)?;
                (Box::new(move |kind| key_of(&secret, kind)), exported.address)
            }
            (None, None) => return parse_key_file(&text),
        };
    // Without `--kind`, choose the kind that produces the document's address.
    let is_named = |kind: Kind| {
        let address = key(kind).map(|key| format_address(&key.address()));
        named.as_ref().is_some_and(|named| address.is_ok_and(|address| named.eq_ignore_ascii_case(&address)))
    };
    let found =
        choice.kind.or_else(|| [Kind::Native, Kind::Ethereum].into_iter().find(|kind| is_named(*kind)));
    if found.is_none() && named.is_none() {
        return secret_of_either_kind(key);
    }
    let key = key(found.unwrap_or_default())?;
    let address = format_address(&key.address());
    match named {
        Some(named) if !named.eq_ignore_ascii_case(&address) => Err(Failure::usage(
            codes::OTHER_ACCOUNT,
            format!("the file names the account {named}, but its secret belongs to {address}"),
        )
        .hint("if the secret is the right one, import it alone, without the rest of the file")),
        _ => Ok(Secret::Key(key)),
    }
}

fn parse_key_file(text: &str) -> Outcome<Secret> {
    match KeyFile::from_json(text) {
        Ok(file) => Ok(Secret::File(file)),
        Err(KeyFileError::Ethereum) => {
            v3::Keystore::from_json(text).map(Secret::Ethereum).map_err(|error| keystore_failure(&error))
        }
        Err(error) => Err(Failure::usage(codes::KEY_FILE, error.to_string())),
    }
}

/// Converts an error from parsing or decrypting an Ethereum keystore into a user-facing error.
pub(crate) fn keystore_failure(error: &KeystoreError) -> Failure {
    match error {
        KeystoreError::Form(_) => Failure::usage(codes::KEY_FILE, error.to_string()),
        KeystoreError::Password => Failure::failed(codes::WRONG_PASSWORD, error.to_string()),
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn missing(text: &str) -> Option<String> {
        match prompt_if_incomplete(text, Choice { kind: None, index: 0 }) {
            Next::End => None,
            Next::More(prompt) => Some(prompt),
        }
    }

    #[test]
    fn an_incomplete_recovery_phrase_prompts_for_the_remaining_words() {
        let words = Words::from_entropy(&[7; 32]);
        let list: Vec<&str> = words.as_str().split(' ').collect();
        for count in [1, 6, 12, 18, 23] {
            let prompt = missing(&list[..count].join("\n")).unwrap();
            assert!(prompt.starts_with(&format!("{count} word")), "{prompt}");
        }
        let table = words.columns();
        let half = table.lines().take(3).collect::<Vec<_>>().join("\n");
        assert!(missing(&half).unwrap().starts_with("12 words"));
        // Complete, or wrong in a way that more words cannot correct.
        let wrong = [&list[1..], &list[..1]].concat().join(" ");
        for text in [words.as_str(), &table, &wrong, "soap swfit", &"a1".repeat(32), "0x1g", "{1", "{}", ""] {
            assert_eq!(missing(text), None, "{text}");
        }
    }

    #[test]
    fn a_seed_is_found_below_the_warning_that_was_copied_with_it() {
        let shown =
            format!("warning: anybody who sees the seed can spend all the money\n{}\n", "a1".repeat(32));
        let read = parse_secret(&shown, Choice { kind: None, index: 0 });
        let native = key_of(&[0xA1; 32], Kind::Native).unwrap().address();
        assert!(matches!(read, Ok(Secret::Either(key, Some(_))) if key.address() == native));
    }

    /// A secret arrives in parts when it is typed line by line or pasted over a slow connection.
    #[test]
    fn an_incomplete_json_document_or_hex_seed_prompts_for_the_rest() {
        for half in ["{", "{\n  \"mnemonic\": \"soap swift", "{\"a\": [1,\n"] {
            assert!(missing(half).unwrap().contains("is incomplete"), "{half}");
        }
        for (half, digits) in [("0x12\n", 2), (&*"a1".repeat(16), 32), (&"a1b".repeat(21), 63)] {
            assert!(missing(half).unwrap().starts_with(&format!("{digits} of 64")), "{half}");
        }
    }
}

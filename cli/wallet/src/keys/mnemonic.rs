//! Generates and parses recovery phrases (BIP-39 mnemonics), and derives account keys from them. Native keys
//! use SLIP-0010, and Ethereum keys use BIP-32.

use bip39::{Language, Mnemonic};
use synod_files::keyfile::AccountKey;
use synod_files::read::plain;
use synod_types::SecretKey;
use zeroize::Zeroizing;

use crate::keys::bip32;
use crate::keys::slip10;
use crate::text::suggest;

/// The kind of an account, which determines its signature scheme and derivation path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Kind {
    /// A native Synod account, with an ed25519 key derived at `m/44'/501'/INDEX'`.
    #[default]
    Native,
    /// An Ethereum account, with a secp256k1 key derived at `m/44'/60'/0'/0/INDEX` as in MetaMask.
    Ethereum,
}

impl Kind {
    /// Returns the derivation path of account `index`.
    #[doc(hidden)]
    pub fn path(self, index: u32) -> String {
        match self {
            Self::Native => format!("m/44'/501'/{index}'"),
            Self::Ethereum => format!("m/44'/60'/0'/0/{index}"),
        }
    }
}

/// A valid BIP-39 recovery phrase, which is wiped from memory when dropped.
#[derive(Debug, Clone)]
pub struct Words(Zeroizing<String>);

/// The reason why a text is not a valid recovery phrase.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WordsError {
    /// The phrase has an invalid number of words.
    #[error("{0} word{s} given; a recovery phrase has 12, 15, 18, 21 or 24 words", s = if *.0 == 1 { "" } else { "s" })]
    Count(usize),
    /// A word is not on the BIP-39 list. The message omits the word, because it may be a mistyped part of a
    /// secret and could end up in a log.
    #[error("word {number} is not on the English BIP-39 list{}", .nearest.map_or_default(|word| format!("; did you mean {word:?}?")))]
    Unknown {
        /// The position of the unknown word in the phrase, starting at 1.
        number: usize,
        /// The BIP-39 word that is most similar to the unknown word.
        nearest: Option<&'static str>,
    },
    /// Most words of the recovery phrase are not on the English BIP-39 list, so the phrase is probably in
    /// another language.
    #[error("these are not English BIP-39 words; only English ones are supported")]
    Language,
    /// The recovery phrase was entered as a numbered list, but the numbers have gaps or duplicates.
    #[error(
        "there are {0} words, but the numbers beside them are not 1 to {0}: some words are missing or copied twice"
    )]
    Numbers(usize),
    /// All words are on the BIP-39 list, but the phrase's checksum does not match.
    #[error("the recovery phrase has an invalid checksum: a word is wrong, or two are swapped")]
    Checksum,
}

/// The valid lengths of a recovery phrase, in words.
const COUNTS: [usize; 5] = [12, 15, 18, 21, 24];

impl Words {
    /// Encodes 256 bits of entropy as a 24-word recovery phrase.
    pub fn from_entropy(entropy: &[u8; 32]) -> Self {
        let mnemonic = Mnemonic::from_entropy(entropy).expect("256 bits are 24 words");
        Self(Zeroizing::new(mnemonic.to_string()))
    }

    /// Parses a recovery phrase, ignoring case, punctuation, spacing and line breaks. Also accepts the
    /// numbered table from [`Words::columns`], even with other text around it.
    pub fn parse(text: &str) -> Result<Self, WordsError> {
        let seen = Zeroizing::new(plain(text).into_owned());
        let lower = Zeroizing::new(seen.to_lowercase());
        let words = extract_words(&lower)?;
        let list = Language::English.word_list();
        let unknown = words.iter().filter(|word| !list.contains(word)).count();
        if unknown > 2 && unknown * 2 > words.len() {
            return Err(WordsError::Language);
        }
        if let Some(index) = words.iter().position(|word| !list.contains(word)) {
            let nearest = suggest::nearest(words[index], list.iter().copied());
            return Err(WordsError::Unknown { number: index + 1, nearest });
        }
        if !COUNTS.contains(&words.len()) {
            return Err(WordsError::Count(words.len()));
        }
        let joined = Zeroizing::new(words.join(" "));
        Mnemonic::parse_in_normalized(Language::English, &joined).map_err(|_| WordsError::Checksum)?;
        Ok(Self(joined))
    }

    /// Counts the words in a possibly invalid or incomplete recovery phrase.
    pub fn count(text: &str) -> usize {
        match extract_words(text) {
            Ok(words) => words.len(),
            Err(WordsError::Numbers(count)) => count,
            Err(_) => 0,
        }
    }

    /// Returns the recovery phrase, with single spaces between the words.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Derives the key of account `index` for the given account kind.
    pub fn account_key(&self, kind: Kind, index: u32) -> AccountKey {
        let mnemonic = Mnemonic::parse_in_normalized(Language::English, &self.0)
            .expect("the phrase was validated on construction");
        let seed = Zeroizing::new(mnemonic.to_seed_normalized(""));
        match kind {
            Kind::Native => {
                let seed = slip10::derive(seed.as_slice(), &slip10::account_path(index));
                AccountKey::Native(SecretKey::from_seed(&seed))
            }
            Kind::Ethereum => AccountKey::Ethereum(bip32::account_key(seed.as_slice(), index)),
        }
    }

    /// Formats the recovery phrase in numbered columns, for copying to paper.
    pub fn columns(&self) -> String {
        self.columns_within(usize::MAX)
    }

    /// Like [`Self::columns`], but with fewer columns if four do not fit into `width` characters.
    pub fn columns_within(&self, width: usize) -> String {
        const CELL_WIDTH: usize = 15;
        let columns = (width / CELL_WIDTH).clamp(1, 4);
        let words: Vec<&str> = self.0.split(' ').collect();
        let rows = words.len().div_ceil(columns);
        let cell = |row: usize, column: usize| {
            let index = column * rows + row;
            words.get(index).map_or_default(|word| format!("{:>4}. {word:<9}", index + 1))
        };
        let line =
            |row| (0..columns).map(|column| cell(row, column)).collect::<String>().trim_end().to_owned();
        (0..rows).map(line).collect::<Vec<_>>().join("\n")
    }
}

/// Extracts the words of a recovery phrase. If the words are numbered, sorts them by number and ignores
/// unnumbered lines.
fn extract_words(text: &str) -> Result<Vec<&str>, WordsError> {
    let mut numbered: Vec<(usize, &str)> = text
        .lines()
        .filter_map(|line| parse_numbered_row(&split_words_and_numbers(line)))
        .flatten()
        .collect();
    if numbered.is_empty() {
        return Ok(split_words_and_numbers(text));
    }
    numbered.sort_unstable();
    if !numbered.iter().map(|(number, _)| *number).eq(1..=numbered.len()) {
        return Err(WordsError::Numbers(numbered.len()));
    }
    Ok(numbered.into_iter().map(|(_, word)| word).collect())
}

/// Splits `text` into words and numbers, dropping whitespace and punctuation.
fn split_words_and_numbers(text: &str) -> Vec<&str> {
    text.split(|character: char| !character.is_alphanumeric()).filter(|part| !part.is_empty()).collect()
}

/// Parses a line that consists only of numbered words, such as `1. soap 7. swift`.
fn parse_numbered_row<'a>(parts: &[&'a str]) -> Option<Vec<(usize, &'a str)>> {
    let (pairs, rest) = parts.as_chunks::<2>();
    let pair = |[number, word]: &[&'a str; 2]| Some((number.parse().ok()?, *word));
    if rest.is_empty() { pairs.iter().map(pair).collect() } else { None }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use alloy_primitives::hex;

    /// Checks the BIP-39 reference vectors: entropy, phrase, and the seed for the passphrase "TREZOR".
    #[test]
    #[ignore = "needs SYNOD_VECTORS"]
    fn phrases_and_seeds_match_the_official_vectors() {
        let text = crate::vectors("bip39_trezor_vectors.json");
        let vectors: serde_json::Value = serde_json::from_str(&text).unwrap();
        let cases = vectors["english"].as_array().unwrap();
        for case in cases {
            let field = |index: usize| case[index].as_str().unwrap();
            let words = Words::parse(field(1)).unwrap();
            let mnemonic = Mnemonic::parse_in_normalized(Language::English, words.as_str()).unwrap();
            assert_eq!(hex::encode(mnemonic.to_entropy()), field(0));
            assert_eq!(hex::encode(mnemonic.to_seed_normalized("TREZOR")), field(2));
            if let Ok(entropy) = <[u8; 32]>::try_from(mnemonic.to_entropy()) {
                assert_eq!(Words::from_entropy(&entropy).as_str(), field(1));
            }
        }
        assert_eq!(cases.len(), 24);
    }

    #[test]
    #[ignore = "needs SYNOD_VECTORS"]
    fn the_word_list_is_the_published_one_in_official_vectors() {
        let text = crate::vectors("bip39_english.txt");
        assert!(text.lines().eq(Language::English.word_list().iter().copied()));
    }

    #[test]
    fn invalid_phrases_get_specific_errors_that_do_not_echo_the_input() {
        let words = Words::from_entropy(&[7; 32]);
        assert_eq!(words.as_str().split(' ').count(), 24);
        let shouted = format!("  {}\n", words.as_str().to_uppercase().replace(' ', "   "));
        assert_eq!(Words::parse(&shouted).unwrap().as_str(), words.as_str());
        assert_eq!(Words::parse("abandon").unwrap_err(), WordsError::Count(1));
        let misspelt = "abandno ".to_owned() + &"abandon ".repeat(11);
        let error = Words::parse(&misspelt).unwrap_err();
        assert_eq!(error, WordsError::Unknown { number: 1, nearest: Some("abandon") });
        assert!(!error.to_string().contains("abandno"));
        let accented = "abandon ".repeat(11) + "ab\u{F6}ut";
        assert_matches!(Words::parse(&accented), Err(WordsError::Unknown { number: 12, .. }));
        assert_eq!(Words::parse(&"abandon ".repeat(12)).unwrap_err(), WordsError::Checksum);
    }

    #[test]
    fn phrases_are_parsed_from_numbered_lists_columns_and_other_layouts() {
        let words = Words::from_entropy(&[7; 32]);
        let list: Vec<&str> = words.as_str().split(' ').collect();
        let table = words.columns();
        let numbered: Vec<String> =
            list.iter().enumerate().map(|(index, word)| format!("{}) {word}", index + 1)).collect();
        for kept in [
            table.clone(),
            format!("✓ a is 0x12\n\nWrite these 24 words on paper.\n\n{table}\n\n  key file  /a/b.json\n"),
            numbered.join("\n"),
            numbered.join("\n").replace(") ", " - "),
            numbered.join(" |\n| ").replace(") ", " | "),
            format!("- {}", list.join("\n- ")),
            format!("• {}", list.join("\n• ")),
            list.join(", "),
            format!("[\"{}\"]", list.join("\",\"")),
            list.chunks(6).map(|line| line.join("\u{A0}")).collect::<Vec<_>>().join("\u{200B}\r\n"),
        ] {
            assert_eq!(Words::parse(&kept).unwrap().as_str(), words.as_str(), "{kept}");
        }
        assert_eq!(Words::parse(&table.replace("7.", "8.")).unwrap_err(), WordsError::Numbers(24));
        let half: Vec<&str> = table.lines().take(3).collect();
        assert_eq!(Words::parse(&half.join("\n")).unwrap_err(), WordsError::Numbers(12));
        assert_eq!(Words::count(&half.join("\n")), 12);
    }

    #[test]
    fn a_non_english_phrase_is_rejected_with_a_language_error() {
        let japanese = "あいこくしん\u{3000}".repeat(12);
        let french = "abaisser abandon abdiquer abeille abolir aborder aboutir aboyer abrasif abreuver abriter abroger";
        for text in [&*japanese, french] {
            assert_eq!(Words::parse(text).unwrap_err(), WordsError::Language, "{text}");
        }
    }

    /// The standard "test … junk" phrase must yield the accounts that Hardhat, anvil and MetaMask show.
    #[test]
    fn derived_ethereum_addresses_match_other_wallets() {
        let words = Words::parse("test test test test test test test test test test test junk").unwrap();
        let address = |index| words.account_key(Kind::Ethereum, index).address().to_string();
        assert_eq!(address(0), "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266");
        assert_eq!(address(1), "0x70997970C51812dc3A010C7d01b50e0d17dc79C8");
    }

    #[test]
    fn one_phrase_derives_a_different_account_for_each_index() {
        let words = Words::from_entropy(&[7; 32]);
        let address = |kind, index| words.account_key(kind, index).address();
        assert_ne!(address(Kind::Native, 0), address(Kind::Native, 1));
        let again = Words::parse(words.as_str()).unwrap().account_key(Kind::Native, 1).address();
        assert_eq!(address(Kind::Native, 1), again);
        assert_eq!(words.columns().lines().count(), 6);
    }
}

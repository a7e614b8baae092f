//! Finds the known word closest to a mistyped one, for "did you mean …?" hints.

/// The maximum length of input that gets a suggestion. Computing an edit distance takes quadratic time.
const LONGEST: usize = 200;

/// Returns the known word with the smallest edit distance to `typed`, if it is close enough to be a typo.
pub fn nearest<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let length = typed.chars().count();
    let limit = (length / 3).clamp(1, 3);
    known
        .into_iter()
        .filter(|word| length <= LONGEST && word.chars().count().abs_diff(length) <= limit)
        .map(|word| (strsim::osa_distance(typed, word), word))
        .filter(|(distance, _)| *distance <= limit)
        .min()
        .map(|(_, word)| word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typo_gets_a_suggestion_and_an_unrelated_word_does_not() {
        let known = ["alice", "bob", "savings", "dev0"];
        for (typed, meant) in [
            ("alcie", Some("alice")),
            ("alce", Some("alice")),
            ("bobb", Some("bob")),
            ("saving", Some("savings")),
            ("dev", Some("dev0")),
            ("mallory", None),
            ("", None),
        ] {
            assert_eq!(nearest(typed, known), meant, "{typed}");
        }
    }
}

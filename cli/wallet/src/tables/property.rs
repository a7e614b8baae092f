//! A property test of the table parser. Whatever the table's format, each row is parsed with exactly the
//! asset and amount that were written, or the table is rejected.

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use synod_types::{Address, U256};

use super::tests::{GOLD, read_with};
use crate::text::amount::decimal;

/// A unit's name, with its token and decimal places, or `None` if the parser must reject the unit.
type Unit = (&'static str, Option<(Option<Address>, usize)>);

const UNITS: [Unit; 10] = [
    ("SYN", Some((None, 18))),
    ("gwei", Some((None, 9))),
    ("gold", Some((Some(GOLD), 6))),
    ("@g", Some((Some(GOLD), 6))),
    ("GLD", Some((Some(GOLD), 6))),
    ("DAI", None),
    ("stETH", None),
    ("cents", None),
    ("€", None),
    ("OP", None),
];

/// The table formats to test, each as a header and a row template with `|` between the cells. `{t}` is the
/// recipient, `{n}` the number and `{u}` the unit.
const FORMS: [(&str, &str); 16] = [
    ("to|amount|token", "{t}|{n}|{u}"),
    ("Units|Net amount|wallet", "{u}|{n}|{t}"),
    ("receiver|name|value|Paid in", "{t}|Ann|{n}|{u}"),
    ("tokenAddress|recipient|Amount due", "{u}|{t}|{n}"),
    ("to|amount|note|Currency code", "{t}|{n}|rent|{u}"),
    ("to|amount|", "{t}|{n}|{u}"),
    ("to|amount", "{t}|{n} {u}"),
    ("to|AMOUNT ({u})", "{t}|{n}"),
    ("address|amount_{u}", "{t}|{n}"),
    ("to|{u} amount", "{t}|{n}"),
    ("wallet|Value in {u}", "{t}|{n}"),
    ("", "{t}|{n}|{u}"),
    ("", "{t}|{u}|{n}"),
    ("", "{t}|{n}|{u}|rent"),
    ("", "{t}|{n} {u}"),
    ("Salaries", "{t}|{n} {u}"),
];
/// The number of table formats, from the start of `FORMS`, that the parser must accept. It may reject the
/// remaining formats, but must not misread them.
const SURE_FORMS: usize = 5;
const SURE_UNITS: usize = 4;
const SEPARATORS: &[&str] = &[",", ";", "\t", " ", "="];

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 2_000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default()
    })]

    #[test]
    fn a_random_table_parses_to_the_written_payments_or_is_rejected(
        form in 0..FORMS.len(),
        separator in select(SEPARATORS),
        first_separator in prop::option::weighted(0.2, select(SEPARATORS)),
        has_commas: bool,
        rows in prop::collection::vec(
            (prop_oneof![3 => 0..2_usize, 2 => 0..UNITS.len()], 1..10_000_000_u64, any::<bool>()),
            1..5,
        ),
    ) {
        let (header, pattern) = FORMS[form];
        let mut text = String::new();
        let mut written = Vec::new();
        let mut last_header = String::new();
        for (index, (unit, hundredths, has_exponent)) in rows.iter().copied().enumerate() {
            let (word, meaning) = UNITS[unit];
            let to = Address::repeat_byte(0x11 + index as u8);
            // Tables that were pasted together have several headers.
            let header = header.replace('|', separator).replace("{u}", word) + "\n";
            if header != last_header {
                text += &header;
                last_header = header;
            }
            let separator = if index == 0 { first_separator.unwrap_or(separator) } else { separator };
            let number = if has_exponent { format!("{hundredths}.0e-02") } else { decimal(hundredths, 2) };
            let number = if has_commas && separator != "," { number.replace('.', ",") } else { number };
            let line = pattern.replace('|', separator).replace("{t}", &to.to_string());
            text += &(line.replace("{n}", &number).replace("{u}", word) + "\n");
            let amount = |places: usize| U256::from(u128::from(hundredths) * 10_u128.pow(places as u32 - 2));
            written.push(meaning.map(|(token, places)| (to, token, amount(places))));
        }
        let is_clean = form < SURE_FORMS && SEPARATORS[..3].contains(&separator) && first_separator.is_none();
        match read_with(&text, None) {
            Ok(read) => {
                let read = Vec::from_iter(read.iter().map(|row| Some((row.to, row.token, row.amount))));
                prop_assert_eq!(read, written, "{}", text);
            }
            Err(failure) => {
                prop_assert!(!is_clean || rows.iter().any(|row| row.0 >= SURE_UNITS), "{text}{failure}");
            }
        }
    }
}

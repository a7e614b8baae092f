//! Pins the reasons in the receipts of failed committee changes. If one of these tests fails, the build
//! computes other block hashes than existing chains have. Never update an expected value.

use super::*;
use crate::hostile::Mutator;

fn text_of(error: impl Into<ChangeError>) -> String {
    ChangeFailure::new(error.into(), &[]).receipt_text()
}

/// Returns the receipt's text for undecodable data, or `None` if the data is a change.
fn text_of_data(data: &[u8]) -> Option<String> {
    let error = SignedChange::from_bytes(data).err()?;
    Some(ChangeFailure::new(error, data).receipt_text())
}

/// Encodes a change with one member and one approval. `ordering` need not be UTF-8.
fn encoded(ordering: &[u8]) -> Vec<u8> {
    let members = vec![Member::new("köln", PublicKey([7; 32]))];
    let approvals = vec![Approval { member: 0, signature: Signature([9; 64]) }];
    codec::encode(&(Epoch(1), ordering, members, approvals))
}

#[test]
fn gen_20_the_reasons_of_invalid_changes_are_frozen() {
    let table = [
        (ChangeFailure::CarriesValue.receipt_text(), "a change of the committee takes no money"),
        (
            ChangeFailure::EpochEnded.receipt_text(),
            "the epoch ends in this block already: send it again in the next",
        ),
        (
            text_of(ChangeError::OtherEpoch { theirs: Epoch(u64::MAX), ours: Epoch(2) }),
            "it ends epoch 18446744073709551615, and this is epoch 2: sign it anew",
        ),
        (
            text_of(ChangeError::Ordering("é'\"\\\0\t\r\n\u{7f}a\u{36f}".to_owned())),
            r#"no committee orders by "é'\"\\\0\t\r\n\u{7f}a\u{36f}""#,
        ),
        (text_of(ChangeError::OlderIncarnation(3)), "member 3 would go back to an older incarnation"),
        (text_of(ChangeError::Approval(2)), "approval 2 is out of order, or of nobody in the committee"),
        (
            text_of(ChangeError::TooFew { approvals: 1, needed: 3 }),
            "1 members approve it, where 3 are needed",
        ),
        (text_of(ChangeError::BadSignature(5)), "the signature of member 5 is wrong"),
        (text_of(ChangeError::Amendments), "the rules cannot be amended in this way"),
    ];
    for (text, expected) in table {
        assert_eq!(text, expected);
    }
}

#[test]
fn gen_20_the_reasons_of_invalid_committees_are_frozen() {
    let table = [
        (QuorumError::Empty.into(), "a committee needs a member"),
        (
            QuorumError::TooFewForLiars { members: 3 }.into(),
            "3 members survive f = ⌊(3 − 1) / 3⌋ = 0 liars: add 1 more, since one liar needs 3·1 + 1 = 4 members",
        ),
        (
            QuorumError::TooMany { members: 65 }.into(),
            "65 members are more than the 64 that a certificate can name",
        ),
        (RecordError::SameKey { first: 1, second: 2 }, "members 1 and 2 have one key"),
        (RecordError::WeakKey(1), "member 1 has a key that is not fit for signing"),
        (
            RecordError::Name(2),
            "member 2 has another member's name, or one that is empty or longer than 32 bytes",
        ),
    ];
    for (error, expected) in table {
        assert_eq!(text_of(error), format!("the next committee: {expected}"));
    }
}

#[test]
fn gen_20_the_reasons_of_malformed_data_are_frozen() {
    let not_utf8 = |fields: &str| format!("malformed bytes: Utf8 {{ inner: Utf8Error {{ {fields} }} }}");
    let table: [(Vec<u8>, &str); 9] = [
        (vec![0; 16_385], "16385 bytes, where at most 16384 are allowed"),
        (vec![0; 31], "malformed bytes: they end too early"),
        (vec![0; 35], "3 bytes follow the value"),
        (vec![0xff; 16], "malformed bytes: they say that they are longer than they may be"),
        (encoded(b"ab\xed\xa0\x80"), &not_utf8("valid_up_to: 2, error_len: Some(1)")),
        (encoded(b"\xc0\x80"), &not_utf8("valid_up_to: 0, error_len: Some(1)")),
        (encoded(b"\xe2\x82a"), &not_utf8("valid_up_to: 0, error_len: Some(2)")),
        (encoded(b"\xf0\x9f\x92a"), &not_utf8("valid_up_to: 0, error_len: Some(3)")),
        (encoded(b"a\xe2\x82"), &not_utf8("valid_up_to: 1, error_len: None")),
    ];
    for (data, expected) in table {
        assert_eq!(text_of_data(&data), Some(format!("it is no change of the committee: {expected}")));
    }
    assert_eq!(
        ChangeFailure::Malformed(Defect::NotCanonical).receipt_text(),
        "it is no change of the committee: not the canonical encoding"
    );
}

/// The expected hash was computed from `{:?}` under Rust 1.95.0.
#[test]
fn gen_20_the_escaping_of_every_character_is_frozen() {
    let text = text_of(ChangeError::Ordering(('\0'..=char::MAX).collect()));
    assert_eq!(
        sha256(&[text.as_bytes()]).to_string(),
        "0xeb5a60c001b87dbd964532d5df625f583dce935e36e0c98099c154c6daf23a7f"
    );
}

/// Checks that the layout check and bincode accept the same data, and find the same defect.
fn assert_agrees_with_the_decoder(data: &[u8]) {
    match (layout::check(data), SignedChange::from_bytes(data)) {
        (Ok(()), Ok(_)) => {}
        // The rest of the decoder's message depends on the compiler.
        (Err(Defect::InvalidText { .. }), Err(error)) => {
            assert!(error.to_string().contains("Utf8"), "{error}");
        }
        (Err(_), Err(error)) => assert_eq!(text_of_data(data), Some(error.to_string())),
        results => panic!("{results:?}"),
    }
}

#[test]
fn the_layout_check_agrees_with_the_decoder_on_mutated_changes() {
    let samples = [encoded(b"pbft"), encoded("zab; €".as_bytes())];
    let mut mutator = Mutator::new(1);
    for _ in 0..20_000 {
        assert_agrees_with_the_decoder(&mutator.bytes(&samples));
    }
}

#[test]
fn the_layout_check_agrees_with_the_decoder_wherever_a_field_crosses_the_limit() {
    for ordering_bytes in CHANGE_LIMIT - 150..CHANGE_LIMIT {
        let data = encoded(&vec![b'a'; ordering_bytes]);
        for length in CHANGE_LIMIT - 70..=data.len().min(CHANGE_LIMIT + 1) {
            assert_agrees_with_the_decoder(&data[..length]);
        }
    }
}

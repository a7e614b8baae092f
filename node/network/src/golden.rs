//! Pins the bytes of the messages that this crate defines, because old and new releases must work together. A changed
//! byte means that compatibility is broken.

use alloy_primitives::{B256, Bytes, hex};
use synod_types::{Epoch, Height, codec};

use crate::frame::{self, Hello, Status};
use crate::handshake::{Credentials, Verdict};
use crate::key_proof::KeyProof;
use crate::{genesis, sample};

#[test]
fn frames_keep_their_encoding() {
    let mut framed = Vec::new();
    frame::append(&mut framed, b"body");
    assert_eq!(framed, b"\0\0\0\x04body");
    assert_eq!(frame::encode_response(Status::Here, &Bytes::from_static(b"data")), b"\0data");
    assert_eq!(frame::encode_response(Status::Busy, &Bytes::new()), [1]);
    assert_eq!(frame::encode_response(Status::Refused, &Bytes::new()), [2]);
}

#[test]
fn the_hello_keeps_its_encoding() {
    let hello = Hello { agent: "synod/1".to_owned(), ..Hello::ours(B256::repeat_byte(0xab)) };
    assert_eq!(hello.encode(), [&b"SYND\0\x01"[..], &[0xab; 32], b"synod/1"].concat());
}

/// The node's golden file pins a proof that has a key.
#[test]
fn the_admission_handshake_keeps_its_encoding() {
    let credentials = Credentials { is_closed: true, proof: KeyProof::default() };
    assert_eq!(codec::encode(&credentials), hex!("01" "0000000000000000"));
    assert_eq!(codec::encode(&Verdict::Admitted(Epoch(7))), hex!("00000000" "0000000000000007"));
    assert_eq!(codec::encode(&Verdict::Unknown), hex!("00000001"));
    assert_eq!(codec::encode(&Verdict::SyncOnly), hex!("00000002"));
    assert_eq!(codec::encode(&Verdict::Refused), hex!("00000003"));
}

#[test]
fn a_request_for_padding_keeps_its_encoding() {
    assert_eq!(sample::request(0x0102), b"sample\0\0\x01\x02");
}

#[test]
fn the_download_of_the_genesis_keeps_its_encoding() {
    assert_eq!(genesis::request(2)[..], hex!("0000000000000002"));
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "genesis").unwrap();
    assert_eq!(genesis::read_chunk_response(file.path(), 2, Height(7)).unwrap(), b"\0\0\0\0\0\0\0\x07nesis");
}

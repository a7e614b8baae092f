//! Compares the encodings of peer messages with golden files, because old and new releases must work together.
//!
//! A golden file has one line `NAME HEX` for each sample. A changed line means that compatibility is broken. Add new
//! variants at the end of their enum, because the encoding uses the variant index.

use std::fmt::Write;

use alloy_primitives::hex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use synod_types::codec::{self, BLOCK_LIMIT};

/// The lines that a golden file must have.
#[derive(Default)]
pub(super) struct Samples(String);

impl Samples {
    /// Adds a message, and checks that it can be decoded again.
    pub(super) fn add<T: Serialize + DeserializeOwned>(&mut self, name: &str, message: &T) {
        let bytes = codec::encode(message);
        assert!(codec::decode::<T, BLOCK_LIMIT>(&bytes).is_ok(), "{name} cannot be decoded");
        self.add_bytes(name, &bytes);
    }

    /// Adds a message of the type `T`, whose fields are private and therefore given as JSON.
    pub(super) fn add_fields<T: Serialize + DeserializeOwned>(&mut self, name: &str, fields: &Value) {
        let message = T::deserialize(fields).unwrap_or_else(|error| panic!("{name}: {error}"));
        self.add(name, &message);
    }

    pub(super) fn add_bytes(&mut self, name: &str, bytes: &[u8]) {
        writeln!(self.0, "{name} {}", hex::encode(bytes)).expect("a string takes any text");
    }

    pub(super) fn assert_matches(&self, golden: &str) {
        let is_recorded = |line: &str| golden.lines().any(|recorded| recorded == line);
        let changed: Vec<&str> = self.0.lines().filter(|line| !is_recorded(line)).collect();
        assert!(changed.is_empty(), "the golden file lacks these encodings:\n{}", changed.join("\n"));
        assert_eq!(self.0.lines().count(), golden.lines().count(), "a recorded message has no sample");
    }
}

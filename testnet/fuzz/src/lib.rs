//! The fuzz targets for Synod's parsers, with their seed inputs.
//!
//! A target is a list of decoders, which carry the oracles of `synod-hostile`: no panic, and a round trip
//! where the format promises one. The first byte of an input selects the decoder. If a checksum, a hash or a
//! signature guards a format, a decoder computes it for the fuzzer, so that mutations reach the code behind it.
//!
//! This crate does not depend on libFuzzer, so the ordinary tests compile every target and run its seeds.
//! `libfuzzer/` links the targets to libFuzzer, and `run.sh` runs them.

#![cfg(feature = "targets")]

mod chain;
mod oracles;
mod scratch_file;
pub mod targets;

use synod_hostile::Decoder;

/// The decoders that one fuzzer exercises.
pub struct Target {
    decoders: Vec<Decoder>,
}

impl Target {
    /// Creates a target from the decoders of a module in [`targets`].
    pub fn new(decoders: Vec<Decoder>) -> Self {
        Self { decoders }
    }

    /// Returns the target's decoders.
    pub fn decoders(&self) -> &[Decoder] {
        &self.decoders
    }

    /// Returns the inputs from which the fuzzer starts: each decoder's samples, after the decoder's index.
    pub fn seeds(&self) -> Vec<Vec<u8>> {
        let mut seeds = Vec::new();
        for (index, decoder) in (0_u8..).zip(&self.decoders) {
            for sample in decoder.samples() {
                seeds.push([&[index], sample.as_slice()].concat());
            }
        }
        seeds
    }

    /// Runs one input, and returns true if its decoder accepts it.
    ///
    /// # Panics
    /// Panics if the decoder panics, or if its result violates an oracle.
    pub fn run(&self, input: &[u8]) -> bool {
        let Some((index, bytes)) = input.split_first() else { return false };
        self.decoders.get(usize::from(*index)).is_some_and(|decoder| decoder.check(bytes))
    }
}

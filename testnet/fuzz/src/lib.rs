//! The fuzz targets for Synod's parsers, with their seed inputs.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! A target is a list of decoders, which carry the oracles of `synod-hostile`: no panic, and a round trip
//! where the format promises one. The first byte of an input selects the decoder. If a checksum, a hash or a
//! signature guards a format, a decoder computes it for the fuzzer, so that mutations reach the code behind it.
//!
//! This crate does not depend on libFuzzer, so the ordinary tests compile every target and run its seeds.
//! `libfuzzer/` links the targets to libFuzzer, and `run.sh` runs them.
//!
//! An input fails in any of these cases:
//!
//! - The parser panics, or an integer overflows.
//! - The parser runs for more than 20 seconds, or the heap grows by more than 64 MiB.
//! - A canonical format is accepted but re-encodes to other bytes, or a text changes when it is read and
//!   written again.
//! - A proof or a signature verifies for a statement that the seeds do not contain, or with less than a
//!   quorum.
//!
//! The seeds are encoded when a target starts, so the repository stores no corpus. `cargo test -p synod-fuzz`
//! also runs random mutations, and plants faults in the checks of quorums, account proofs and RLP, which the
//! targets must detect. To fuzz another parser, add a decoder to the function `decoders` of a module in
//! `src/targets`. Each module's header says what it parses.
//!
//! # Limits
//!
//! The targets test single messages of at most 16 KiB, and run no state machines, RPC handlers or contracts.
//! Of the Ethereum methods, they cover calls, transactions, log filters and typed data, but not the
//! parameters of `eth_simulateV1`, `eth_subscribe`, the tracers or `trace_filter`. They omit the framing that
//! libraries parse: libp2p's transport and gossip, and the server's HTTP and WebSocket frames. libFuzzer
//! spends most of a target's time on its large decoders, so it can miss a fault in a small decoder that adds
//! no coverage.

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

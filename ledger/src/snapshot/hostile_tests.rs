//! Tests snapshots from other nodes whose chunks contain hostile bytes but match the manifest's hashes
//! (PBFT-15, STO-9).

use synod_hostile::{Decoder, alone, inputs, try_decoders};
use synod_log::disk::SimDisk;

use super::chunk::Chunk;
use super::intake::Intake;
use super::manifest::Manifest;
use super::tests::{manifest_and_chunks, story};
use crate::testing::genesis;

#[test]
fn pbft_15_hostile_snapshot_bytes_are_rejected_or_round_trip_exactly() {
    alone(module_path!(), "pbft_15_hostile_snapshot_bytes_are_rejected_or_round_trip_exactly", || {
        let disk = SimDisk::new(0);
        story(12).make(disk.clone(), 12).unwrap();
        let (manifest, chunks) = manifest_and_chunks(&disk, 12);
        let ends = vec![chunks[0].clone(), chunks[chunks.len() - 1].clone()];
        let rewrite = |bytes: &[u8]| Chunk::from_bytes(bytes).map(|chunk| chunk.to_bytes());
        // A lying manifest that names these very bytes: only the state root can refuse them.
        let naming = manifest.clone();
        let taken = move |bytes: &[u8]| {
            let mut intake = Intake::new(naming.with_chunks(&[bytes, bytes]));
            let is_first = intake.take(bytes).is_ok();
            assert!(intake.take(bytes).is_err(), "the same chunk is refused the second time");
            is_first.then(|| bytes.to_vec())
        };
        let decoders = [
            Decoder::bytes("manifest", vec![manifest.to_bytes()], |bytes| {
                Manifest::read(bytes, &genesis()).ok().map(|manifest| manifest.to_bytes())
            }),
            Decoder::bytes("chunk", ends, rewrite),
            Decoder::bytes("chunk under a lying manifest", vec![chunks[0].clone()], taken),
        ];
        try_decoders(&decoders, inputs(6_000));
    });
}

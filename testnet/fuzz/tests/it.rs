//! Runs the fuzz targets without libFuzzer, so that neither they nor their seeds become outdated.

#![allow(clippy::unwrap_used)]

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use synod_fuzz::{Target, targets};
use synod_hostile::{Decoder, alone, inputs, try_decoders};
use synod_types::hostile::Mutator;
use synod_types::mutant;

#[test]
fn every_decoder_has_seeds_and_accepts_them() {
    let mut rejected = Vec::new();
    for (name, decoders) in targets::ALL {
        let target = Target::new(decoders());
        assert!(target.decoders().iter().all(|decoder| !decoder.samples().is_empty()), "{name}");
        for (number, seed) in target.seeds().iter().enumerate() {
            if !target.run(seed) {
                rejected.push(format!(
                    "{name}, seed {number}: {}",
                    target.decoders()[usize::from(seed[0])].name()
                ));
            }
        }
    }
    assert!(rejected.is_empty(), "{rejected:#?}");
}

#[test]
fn random_mutations_of_the_seeds_violate_no_oracle() {
    alone(module_path!(), "random_mutations_of_the_seeds_violate_no_oracle", || {
        let decoders: Vec<_> = targets::ALL.iter().flat_map(|(_, decoders)| decoders()).collect();
        try_decoders(&decoders, inputs(3_000));
    });
}

#[test]
#[should_panic(expected = "lenient: the input changes when it is encoded again")]
fn a_decoder_that_accepts_a_second_encoding_is_caught() {
    let lenient = Decoder::bytes("lenient", Vec::new(), |bytes| Some(bytes.trim_ascii().to_vec()));
    Target::new(vec![lenient]).run(b"\0value ");
}

#[test]
fn the_oracles_catch_planted_faults() {
    let mut decoders = targets::transactions::decoders();
    decoders.extend(targets::proofs::decoders());
    for (fault, name, expected) in [
        ("gen-7-one-approval", "committee change", "no quorum has approved"),
        ("gen-7-one-signature", "certificate", "a forged certificate verifies"),
        ("gen-7-one-signature", "proof of a committee change", "a forged certificate ends the epoch"),
        ("gen-7-one-signature", "finality proof of a snapshot", "only the genuine proof"),
        ("proof-foreign-state", "account proof", "a foreign state is proven"),
        ("cry-4-leading-zeros", "Ethereum transaction", "changes when it is encoded again"),
    ] {
        let decoder = decoders.iter().find(|decoder| decoder.name() == name).unwrap();
        let fuzzed = catch_unwind(AssertUnwindSafe(|| mutant::with(fault, || fuzz_briefly(decoder))));
        let Err(panic) = fuzzed else { panic!("{name} misses {fault}") };
        let message = panic.downcast::<String>().unwrap();
        assert!(message.contains(expected), "{name} under {fault}: {message}");
    }
}

fn fuzz_briefly(decoder: &Decoder) {
    for sample in decoder.samples() {
        decoder.check(sample);
    }
    let mut mutator = Mutator::new(1);
    for _ in 0..20_000 {
        decoder.check(&mutator.bytes(decoder.samples()));
    }
}

#[test]
fn every_target_has_a_binary_that_runs_it() {
    let package = Path::new(env!("CARGO_MANIFEST_DIR")).join("libfuzzer");
    let manifest: toml::Table = std::fs::read_to_string(package.join("Cargo.toml")).unwrap().parse().unwrap();
    let binaries = manifest["bin"].as_array().unwrap();
    assert_eq!(binaries.len(), targets::ALL.len());
    for (binary, (name, _)) in binaries.iter().zip(targets::ALL) {
        assert_eq!(binary["name"].as_str(), Some(name));
        let source = std::fs::read_to_string(package.join(binary["path"].as_str().unwrap())).unwrap();
        assert!(source.contains(&format!("fuzz!({name});")), "{name}");
    }
}

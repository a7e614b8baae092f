//! Tests the release archive in an environment without Rust.

use std::process::Command;
use std::time::{Duration, Instant};

use crate::support::deadline::RunInTime;
use crate::support::net::{Net, testnet_up_arguments};
use crate::support::{port_flags, ran};

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_release_archive_is_complete_and_makes_a_first_payment_within_ten_seconds() {
    let net = Net::new();
    let folder = tempfile::tempdir().unwrap();
    let run = |command: &mut Command| {
        let ran = ran(command.current_dir(folder.path()).output_in_time());
        assert_eq!(ran.code, 0, "{command:?}: {ran:?}");
        ran.stdout
    };
    let pack = concat!(env!("CARGO_MANIFEST_DIR"), "/release/pack.sh");
    let archive = run(Command::new(pack).args(["--binary", env!("CARGO_BIN_EXE_synod"), "."]));
    let checker = if cfg!(target_os = "macos") { "shasum" } else { "sha256sum" };
    run(Command::new(checker).args(["--check", &format!("{}.sha256", archive.trim())]));

    let begun = Instant::now();
    run(Command::new("tar").args(["-xzf", archive.trim(), "--strip-components", "1"]));
    let synod = |line: &[&str]| {
        let mut command = Command::new("synod");
        run(command
            .args(line)
            .env_clear()
            .env("PATH", folder.path().join("bin"))
            .env("SYNOD_HOME", net.0.path()))
    };
    synod(&testnet_up_arguments(&[], &port_flags()));
    assert!(synod(&["wallet", "send", "--from", "dev0", "--to", "dev1", "12.5"]).contains("final"));
    assert!(begun.elapsed() < Duration::from_secs(10), "{:?}", begun.elapsed());

    for (file, content) in [
        ("share/man/man1/synod-wallet-pay.1", "dry\\-run"),
        ("share/bash-completion/completions/synod", "--dry-run"),
        ("share/zsh/site-functions/_synod", "--dry-run"),
        ("share/fish/vendor_completions.d/synod.fish", "dry-run"),
        ("lib/systemd/system/synod.service", "ExecStart=/usr/local/bin/synod node"),
        ("share/doc/synod/LICENSE-APACHE", "Apache License"),
        ("share/doc/synod/LICENSE-MIT", "Permission is hereby granted"),
        ("share/doc/synod/THIRD-PARTY-NOTICES", "Henry de Valence"),
        // libp2p has its notices only in its source files, and secp256k1-sys bundles a C library.
        ("share/doc/synod/THIRD-PARTY-NOTICES", "Copyright 2018 Parity Technologies"),
        ("share/doc/synod/THIRD-PARTY-NOTICES", "Pieter Wuille"),
    ] {
        assert!(std::fs::read_to_string(folder.path().join(file)).unwrap().contains(content), "{file}");
    }
}

//! The build script, which passes the compiler's version to the CLI as `SYNOD_COMPILER`, and the current git
//! commit as `SYNOD_COMMIT`. The commit stays unset without git, or outside this project's own repository.
//! On x86-64, `SYNOD_CURVE_BACKEND` is the fastest back end of curve25519-dalek that the build includes.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let compiler = std::env::var("RUSTC").ok().and_then(|rustc| output_of(&rustc, &["--version"]));
    println!("cargo::rustc-env=SYNOD_COMPILER={}", compiler.as_deref().unwrap_or("an unknown compiler"));
    if std::env::var("CARGO_CFG_TARGET_ARCH").is_ok_and(|architecture| architecture == "x86_64") {
        report_curve_backend();
    }

    // If the sources are vendored into another repository, that repository's commit must not be reported.
    if git(&["rev-parse", "--show-prefix"]).as_deref() != Some("cli/") || !Path::new("../Cargo.lock").exists()
    {
        return;
    }
    // The log of HEAD grows with every commit and checkout.
    for name in ["HEAD", "logs/HEAD"] {
        if let Some(path) = git(&["rev-parse", "--git-path", name]).filter(|path| Path::new(path).exists()) {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    if let Some(commit) = git(&["rev-parse", "--short=7", "HEAD"]) {
        println!("cargo::rustc-env=SYNOD_COMMIT={commit}");
    }
}

/// Warns if the build lacks the AVX-512 back end. Only a compiler flag selects it, and a manifest cannot set one.
/// `.cargo/config.toml` has the flag, but `cargo install --git` ignores that file, and `RUSTFLAGS` replaces its flags.
fn report_curve_backend() {
    let features = std::env::var("CARGO_CFG_TARGET_FEATURE").unwrap_or_default();
    let has_feature = |name: &str| features.split(',').any(|feature| feature == name);
    let default = if has_feature("avx512ifma") && has_feature("avx512vl") { "avx512" } else { "simd" };
    let backend = std::env::var("CARGO_CFG_CURVE25519_DALEK_BACKEND").unwrap_or_else(|_| default.to_owned());
    println!("cargo::rustc-env=SYNOD_CURVE_BACKEND={backend}");
    if backend != "avx512" {
        println!(
            "cargo::warning=this build lacks the AVX-512 back end, which verifies signatures faster; \
             to include it, run cargo again with RUSTFLAGS='--cfg curve25519_dalek_backend=\"avx512\"'"
        );
    }
}

fn git(arguments: &[&str]) -> Option<String> {
    output_of("git", arguments)
}

fn output_of(program: &str, arguments: &[&str]) -> Option<String> {
    let output =
        Command::new(program).args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}

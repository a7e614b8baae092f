//! The build script, which passes the compiler's version to the CLI as `SYNOD_COMPILER`, and the current git
//! commit as `SYNOD_COMMIT`. The commit stays unset without git, or outside this project's own repository.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let compiler = std::env::var("RUSTC").ok().and_then(|rustc| output_of(&rustc, &["--version"]));
    println!("cargo::rustc-env=SYNOD_COMPILER={}", compiler.as_deref().unwrap_or("an unknown compiler"));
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

fn git(arguments: &[&str]) -> Option<String> {
    output_of("git", arguments)
}

fn output_of(program: &str, arguments: &[&str]) -> Option<String> {
    let output =
        Command::new(program).args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}

//! Tells the command the commit that it is built from, as `SYNOD_COMMIT`. Without git, or outside this project's own
//! repository, the commit stays unknown.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    // Tests with real nodes mostly wait, so more of them run at once than there are cores. Cargo passes this on
    // to this package's test programs. `-- --test-threads N` still decides.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    println!("cargo::rustc-env=RUST_TEST_THREADS={}", (4 * cores).min(24));
    tell_commit();
}

fn tell_commit() {
    // A copy of the sources inside another repository must not take that one's commit.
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
    let output =
        Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}

//! Sets how many of this package's tests run at once.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    // Tests with real nodes mostly wait, so more of them run at once than there are cores. Cargo passes this on
    // to this package's test programs. `-- --test-threads N` still decides.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    println!("cargo::rustc-env=RUST_TEST_THREADS={}", (3 * cores).min(24));
}

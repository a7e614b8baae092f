//! Shared support for the hostile-input tests of all crates. It sets the number of inputs, checks that
//! decoders round-trip, and measures the memory use of the process.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! A decoder under test either rejects an input, or decodes it and re-encodes the value. Binary encodings are
//! canonical, so an accepted input must re-encode to the same bytes (CRY-4). A text may have several
//! spellings, so only the re-encoded text must round-trip unchanged. No input may cause a panic, or use
//! excessive time or memory.
//!
//! A test that measures memory must not count that of other tests. It therefore starts its own binary as a
//! child process, which measures itself.

#![allow(clippy::print_stdout, reason = "tests read the figures")]

pub mod victim_process;

use std::io::Write;
use std::time::{Duration, Instant};

use synod_types::hostile::Mutator;

/// The maximum peak memory growth that hostile inputs may cause in a process, in bytes.
pub const GROWTH: u64 = 64 * 1024 * 1024;
/// The time limit for decoding one input of a few kilobytes.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The environment variable that names the only test of this process.
const ALONE: &str = "SYNOD_HOSTILE_ALONE";
/// True if the operating system reports a process's peak and anonymous memory.
const MEASURES_MEMORY: bool = cfg!(target_os = "linux");

/// The number of hostile inputs in a test: `SYNOD_HOSTILE_INPUTS`, or `default`.
pub fn inputs(default: u64) -> u64 {
    std::env::var("SYNOD_HOSTILE_INPUTS").ok().and_then(|text| text.parse().ok()).unwrap_or(default)
}

/// The seed of a test's inputs: `SYNOD_HOSTILE_SEED`, or 1.
pub fn seed() -> u64 {
    std::env::var("SYNOD_HOSTILE_SEED").ok().and_then(|text| text.parse().ok()).unwrap_or(1)
}

/// Returns `count` seeds for a random search, starting at `SYNOD_SIM_FIRST` or 0.
pub fn seed_range(count: u64) -> std::ops::Range<u64> {
    let first = std::env::var("SYNOD_SIM_FIRST").ok().and_then(|text| text.parse().ok()).unwrap_or(0);
    first..first + count
}

/// Runs the body of a test in a separate process, so that its memory use can be measured.
///
/// The test binary is restarted to run only this test. `path` is the `module_path!()` of the test's module.
///
/// # Panics
/// Panics if the body panics.
pub fn alone(path: &str, test: &str, body: impl FnOnce()) {
    let within = path.split_once("::").map_or("", |(_, module)| module);
    let name = if within.is_empty() { test.to_owned() } else { format!("{within}::{test}") };
    if rerun_unless_in_own_process(&name) {
        body();
    }
}

/// Like [`alone`], for a test whose body is asynchronous. Returns true in the test's own process, where the
/// test must continue. Otherwise runs the test in such a process, and returns false.
///
/// # Panics
/// Panics if the test fails in its own process.
#[must_use]
pub fn is_alone() -> bool {
    let thread = std::thread::current();
    rerun_unless_in_own_process(thread.name().expect("the test harness names each thread after its test"))
}

fn rerun_unless_in_own_process(name: &str) -> bool {
    if std::env::var(ALONE).is_ok_and(|alone| alone == name) {
        return true;
    }
    report_unmeasured_memory();
    let binary = std::env::current_exe().expect("a test knows its own binary");
    let output = std::process::Command::new(binary)
        .args(["--exact", name, "--nocapture", "--include-ignored"])
        .env(ALONE, name)
        .output()
        .expect("a test can start its own binary again");
    let stdout = String::from_utf8_lossy(&output.stdout);
    println!("{stdout}");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{name} failed in a process of its own: {errors}");
    assert!(stdout.contains("1 passed"), "no test is called {name}");
    false
}

/// Measures the memory growth of this process since the measurement was started.
#[derive(Debug, Clone, Copy)]
pub struct Memory {
    start: u64,
    data_at_start: u64,
}

impl Memory {
    /// Starts a measurement, with the current memory use as the baseline.
    pub fn start() -> Self {
        report_unmeasured_memory();
        // Writing 5 to this file resets the kernel's peak RSS counter. If the write fails, the peak covers
        // the whole life of the process, which only makes the test stricter.
        let _ = std::fs::write("/proc/self/clear_refs", "5");
        Self { start: process_status_bytes("VmRSS:"), data_at_start: process_status_bytes("RssAnon:") }
    }

    /// Returns the peak growth of resident memory in bytes, or 0 if the operating system does not report it.
    pub fn peak(&self) -> u64 {
        process_status_bytes("VmHWM:").saturating_sub(self.start)
    }

    /// Returns the current growth of anonymous memory in bytes. Code pages are excluded, because the first
    /// call of a function may map megabytes of them.
    pub fn grown(&self) -> u64 {
        process_status_bytes("RssAnon:").saturating_sub(self.data_at_start)
    }

    /// Prints the memory measurements, and checks that the process grew by at most [`GROWTH`].
    ///
    /// # Panics
    /// Panics if the peak growth exceeds the limit.
    pub fn check(&self, what: &str) {
        if !MEASURES_MEMORY {
            return println!("{what}: memory is not measured on this system");
        }
        let peak = self.peak();
        let grown = self.grown();
        let mib = |bytes: u64| bytes as f64 / (1024.0 * 1024.0);
        let start = mib(self.start);
        println!("{what}: memory {start:.1} MiB at start, +{:.1} at most, +{:.1} now", mib(peak), mib(grown));
        assert!(peak <= GROWTH, "{what}: the process grew by {peak} bytes, and at most {GROWTH} are allowed");
    }
}

/// Says that the calling test checks no memory limit, if this system cannot measure memory.
fn report_unmeasured_memory() {
    if !MEASURES_MEMORY {
        let thread = std::thread::current();
        let test = thread.name().unwrap_or("a test");
        // The test runner would hide the output of `eprintln!` in a passing test.
        let _ = writeln!(std::io::stderr(), "SKIPPED: the memory limits of {test} are checked only on Linux");
    }
}

/// Returns the field `name` of `/proc/self/status` in bytes, or 0 on a system that cannot measure memory.
fn process_status_bytes(name: &str) -> u64 {
    if !MEASURES_MEMORY {
        return 0;
    }
    let status = std::fs::read_to_string("/proc/self/status").expect("measuring memory needs /proc");
    let line = status.lines().find_map(|line| line.strip_prefix(name));
    let kibibytes = line.and_then(|line| line.trim().trim_end_matches(" kB").parse::<u64>().ok());
    kibibytes.unwrap_or_else(|| panic!("/proc/self/status has no {name}")) * 1024
}

/// A function that decodes an input and re-encodes the value, or returns `None` if it rejects the input.
pub type Rewrite = Box<dyn Fn(&[u8]) -> Option<Vec<u8>>>;

/// A decoder under test.
pub struct Decoder {
    name: &'static str,
    samples: Vec<Vec<u8>>,
    is_text: bool,
    rewrite: Rewrite,
}

impl Decoder {
    /// Wraps the decoder of a binary format for fuzzing. Every input that it accepts must re-encode to the
    /// same bytes.
    pub fn bytes(
        name: &'static str,
        samples: Vec<Vec<u8>>,
        rewrite: impl Fn(&[u8]) -> Option<Vec<u8>> + 'static,
    ) -> Self {
        Self { name, samples, is_text: false, rewrite: Box::new(rewrite) }
    }

    /// Wraps the parser of a text format for fuzzing.
    pub fn text(
        name: &'static str,
        samples: &[&str],
        rewrite: impl Fn(&str) -> Option<String> + 'static,
    ) -> Self {
        let samples = samples.iter().map(|sample| sample.as_bytes().to_vec()).collect();
        let rewrite = move |bytes: &[u8]| rewrite(std::str::from_utf8(bytes).ok()?).map(String::into_bytes);
        Self { name, samples, is_text: true, rewrite: Box::new(rewrite) }
    }

    /// Returns the decoder's name.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Returns the valid inputs from which mutations start.
    pub fn samples(&self) -> &[Vec<u8>] {
        &self.samples
    }

    /// Tests the decoder with one input, and returns true if the decoder accepts it. The caller limits time
    /// and memory.
    ///
    /// # Panics
    /// Panics if an accepted input does not round-trip.
    pub fn check(&self, input: &[u8]) -> bool {
        let Some(written) = (self.rewrite)(input) else { return false };
        assert!(
            self.round_trips(input, &written),
            "{}: the input changes when it is encoded again",
            self.name
        );
        true
    }

    /// Returns true if `written`, the re-encoding of the accepted `input`, is what the format promises.
    fn round_trips(&self, input: &[u8], written: &[u8]) -> bool {
        if self.is_text { (self.rewrite)(written).as_deref() == Some(written) } else { input == written }
    }

    /// Decodes and re-encodes `input`, and returns the result with the elapsed time. A slow input is run
    /// three times and the shortest time counts, because a busy machine may stall the process.
    fn timed_round_trip(&self, input: &[u8]) -> (Option<Vec<u8>>, Duration) {
        let once = || {
            let begun = Instant::now();
            ((self.rewrite)(input), begun.elapsed())
        };
        let (written, taken) = once();
        if taken < TIMEOUT {
            return (written, taken);
        }
        (written, taken.min(once().1).min(once().1))
    }

    /// Tests the decoder with `inputs` mutations of its samples.
    fn run(&self, seed: u64, inputs: u64) {
        for sample in &self.samples {
            let written =
                (self.rewrite)(sample).unwrap_or_else(|| panic!("{}: a sample is refused", self.name));
            assert!(self.is_text || written == *sample, "{}: a sample changes", self.name);
        }
        let mut mutator = Mutator::new(seed);
        let memory = Memory::start();
        let mut accepted = 0_u64;
        let mut slowest = Duration::ZERO;
        for number in 0..inputs {
            let input = if self.is_text {
                mutator.text(&self.samples).into_bytes()
            } else {
                mutator.bytes(&self.samples)
            };
            let (written, taken) = self.timed_round_trip(&input);
            slowest = slowest.max(taken);
            let Some(written) = written else { continue };
            accepted += 1;
            let name = self.name;
            assert!(
                self.round_trips(&input, &written),
                "{name}: input {number} of seed {seed} changes when it is encoded again: {input:?}"
            );
        }
        assert!(slowest < TIMEOUT, "{}: an input took {slowest:?}", self.name);
        memory.check(&format!("{}: {inputs} inputs, {accepted} accepted, slowest {slowest:?}", self.name));
    }
}

/// Tests the decoders with `total` mutated inputs, divided evenly among them.
pub fn try_decoders(decoders: &[Decoder], total: u64) {
    let share = total.div_ceil(decoders.len() as u64);
    let memory = Memory::start();
    for (number, decoder) in decoders.iter().enumerate() {
        decoder.run(seed().wrapping_mul(1_000).wrapping_add(number as u64), share);
    }
    println!("{} hostile inputs to {} decoders", share * decoders.len() as u64, decoders.len());
    assert!(memory.grown() <= GROWTH);
}

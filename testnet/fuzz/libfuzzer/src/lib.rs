//! Connects a target of `synod-fuzz` to libFuzzer, and limits the target's memory.
//!
//! Without a sanitizer, libFuzzer only samples the resident memory. It would miss a short peak, and a large
//! allocation that is never written. The allocator here aborts the process at the first byte over the limit.

use std::alloc::System;
use std::cell::OnceCell;
use std::path::Path;

use cap::Cap;
pub use libfuzzer_sys::fuzz_target;
use synod_fuzz::Target;
pub use synod_fuzz::targets;

#[global_allocator]
static ALLOCATOR: Cap<System> = Cap::new(System, usize::MAX);

thread_local! {
    static TARGET: OnceCell<Target> = const { OnceCell::new() };
}

/// Defines libFuzzer's entry points for one module of [`targets`].
#[macro_export]
macro_rules! fuzz {
    ($name:ident) => {
        $crate::fuzz_target!(init: $crate::start($crate::targets::$name::decoders), |input: &[u8]| {
            $crate::run(input);
        });
    };
}

/// Builds the target, and writes its seeds to the directory that `SYNOD_FUZZ_CORPUS` names, if any. libFuzzer
/// calls this function before it reads the corpus.
pub fn start(decoders: targets::Decoders) {
    let target = Target::new(decoders());
    if let Some(corpus) = std::env::var_os("SYNOD_FUZZ_CORPUS") {
        for (number, seed) in target.seeds().iter().enumerate() {
            let path = Path::new(&corpus).join(format!("seed-{number}"));
            std::fs::write(path, seed).expect("the corpus directory is writable");
        }
    }
    TARGET.with(|cell| assert!(cell.set(target).is_ok(), "libFuzzer starts once"));
    let limit = ALLOCATOR.allocated() + synod_hostile::GROWTH as usize;
    ALLOCATOR.set_limit(limit).expect("the limit is above the memory in use");
}

/// Runs one input.
pub fn run(input: &[u8]) {
    TARGET.with(|cell| cell.get().expect("libFuzzer has called `start`").run(input));
}

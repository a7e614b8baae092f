//! The entry point of `synod`. The code lives in a library, because cargo can start compiling a library
//! before its dependencies have finished, but not a binary.

fn main() -> std::process::ExitCode {
    synod_cli::run()
}

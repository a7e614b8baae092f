//! The program. Its code is a library, because cargo builds a library beside its dependencies, and a program only
//! after them.

fn main() -> std::process::ExitCode {
    synod_cli::run()
}

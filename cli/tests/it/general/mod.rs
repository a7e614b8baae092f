//! Tests what concerns all commands: errors, hints, platforms and what a new user reads first.

mod errors;
mod first_output;
mod harmless_advice;
mod hints;
mod macos;
mod mistyped_files;

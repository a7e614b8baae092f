//! Tests what concerns all commands: errors, hints, platforms and the first steps in the manual.

mod errors;
mod harmless_advice;
mod hints;
mod macos;
mod mistyped_files;
mod newcomer;

//! Tests `synod sim`.

mod mutants;
mod play;
mod show;
mod teaching;

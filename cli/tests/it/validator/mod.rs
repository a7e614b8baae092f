//! Tests `synod validator`: changes of the committee and of the chain rules.

mod change_files;
mod code_size;
mod consortium;
mod epochs;
mod mistakes;
mod payment_names;
mod switch;

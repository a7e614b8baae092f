//! Tests `synod invite` and `synod join`, and the mined networks that users form with them.

mod invitations;
mod isolation;
#[cfg(target_os = "linux")]
mod laptops;
mod pauses;

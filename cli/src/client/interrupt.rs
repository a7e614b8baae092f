//! Turns Ctrl-C, SIGTERM and a closed terminal into a flag.
//!
//! Until [`start_catching_signals`] is called, these signals end the process as usual. After that they set the flag, so that a command
//! can print the id of a transaction that it signed, or stop the processes that it started. [`synod_node::signals`] decides
//! which signal ends the process at once.

use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};

use synod_client::failure::Exit;
use synod_client::node::INTERRUPTED;
use synod_node::signals::{self, StopRequest};

static ARMED: Once = Once::new();

/// Returns the interrupt flag, which becomes true once a signal has been caught.
pub(crate) fn flag() -> &'static AtomicBool {
    &INTERRUPTED
}

/// Starts catching SIGINT, SIGTERM and SIGHUP, and returns once the handlers are installed. Later calls have no effect.
pub(crate) fn start_catching_signals() {
    ARMED.call_once(|| {
        // Without the handlers, Ctrl-C ends the process as usual.
        let _ = signals::listen(|request| {
            // `synod mine` clears the flag before its last request, which another Ctrl-C then only cancels.
            let was_interrupted = INTERRUPTED.swap(true, Ordering::Relaxed);
            if was_interrupted && matches!(request, StopRequest::Immediate { .. }) {
                std::process::exit(Exit::Interrupted as i32);
            }
        });
    });
}

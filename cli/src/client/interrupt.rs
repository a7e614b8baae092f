//! Turns Ctrl-C, SIGTERM and a closed terminal into a flag.
//!
//! Until [`start_catching_signals`] is called, these signals end the process as usual. After that they set the flag, so that a command
//! can print the id of a transaction that it signed, or stop the processes that it started. [`synod_node::signals`] decides
//! which signal ends the process at once.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Once, mpsc};

use synod_client::node::INTERRUPTED;
use synod_node::signals::{StopRequest, StopSignals};

use crate::failure::Exit;

static ARMED: Once = Once::new();

/// Returns the interrupt flag, which becomes true once a signal has been caught.
pub(crate) fn flag() -> &'static AtomicBool {
    &INTERRUPTED
}

/// Starts catching SIGINT, SIGTERM and SIGHUP, and returns once the handlers are installed. Later calls have no effect.
pub(crate) fn start_catching_signals() {
    ARMED.call_once(|| {
        let (installing, installed) = mpsc::sync_channel(0);
        let thread = std::thread::Builder::new().name("interrupt".to_owned());
        // Without the listener, Ctrl-C ends the process as usual.
        if thread.spawn(move || listen_for_signals(installing)).is_ok() {
            let _ = installed.recv();
        }
    });
}

/// Drops `installing` once the handlers are installed, or once that has failed.
fn listen_for_signals(installing: mpsc::SyncSender<()>) {
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_io().build() else { return };
    runtime.block_on(async {
        let Ok(mut signals) = StopSignals::listen() else { return };
        drop(installing);
        loop {
            let request = signals.receive().await;
            // `synod mine` clears the flag before its last request, which another Ctrl-C then only cancels.
            let was_interrupted = INTERRUPTED.swap(true, Ordering::Relaxed);
            if was_interrupted && matches!(request, StopRequest::Immediate { .. }) {
                std::process::exit(Exit::Interrupted as i32);
            }
        }
    });
}

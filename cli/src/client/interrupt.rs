//! Turns Ctrl-C, SIGTERM and a closed terminal into a flag.
//!
//! Until [`start_catching_signals`] is called, these signals end the process as usual. After that they set the flag, so that a command
//! can print the id of a transaction that it signed, or stop the processes that it started. A second Ctrl-C or SIGTERM ends
//! the process at once. Under `nohup`, a closed terminal is ignored.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Once, mpsc};

use synod_client::node::INTERRUPTED;
use tokio::signal::unix::{SignalKind, signal};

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
        let hears_hang_up = synod_node::run::is_hangup_ignored() != Some(true);
        let signals = (signal(SignalKind::interrupt()), signal(SignalKind::terminate()));
        let (Ok(mut interrupt), Ok(mut terminate)) = signals else { return };
        let mut hang_up = hears_hang_up.then(|| signal(SignalKind::hangup()).ok()).flatten();
        drop(installing);
        let mut has_stop_request = false;
        loop {
            // A closing terminal sends SIGHUP twice, through the shell and the kernel, so that signal is not counted.
            let is_stop_request = tokio::select! {
                _ = interrupt.recv() => true,
                _ = terminate.recv() => true,
                Some(()) = async { hang_up.as_mut()?.recv().await } => false,
            };
            // `synod mine` clears the flag before its last request, which another Ctrl-C then only cancels.
            let was_interrupted = INTERRUPTED.swap(true, Ordering::Relaxed);
            if is_stop_request && has_stop_request && was_interrupted {
                std::process::exit(Exit::Interrupted as i32);
            }
            has_stop_request |= is_stop_request;
        }
    });
}

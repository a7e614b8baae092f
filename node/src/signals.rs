//! The rule for the signals that stop a node or a CLI command.
//!
//! SIGTERM, SIGINT (Ctrl-C) and SIGHUP each request a clean stop. Only a second SIGTERM or SIGINT demands an immediate
//! exit. SIGHUP never counts towards that: a closing terminal sends it twice, through the shell and the kernel, and
//! systemd sends it together with SIGTERM. Under `nohup`, SIGHUP stays ignored.

use std::sync::atomic::{AtomicBool, Ordering};

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use signal_hook::low_level::emulate_default_handler;

/// True once [`listen`] has taken over the stop signals.
static HAS_LISTENER: AtomicBool = AtomicBool::new(false);

/// What a signal asks of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopRequest {
    /// The process should stop cleanly.
    Clean,
    /// The process should exit at once.
    Immediate {
        /// The signal's conventional exit code, which is 128 plus its number.
        exit_code: i32,
    },
}

/// Installs the signal handlers, and starts a thread that calls `on_request` for each signal.
///
/// # Errors
/// Fails if the system rejects a handler or the thread.
pub fn listen(mut on_request: impl FnMut(StopRequest) + Send + 'static) -> std::io::Result<()> {
    let mut signals = Signals::new([SIGTERM, SIGINT])?;
    if is_hangup_ignored() == Some(false) {
        signals.add_signal(SIGHUP)?;
    }
    std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
        let mut was_asked_before = false;
        for signal in &mut signals {
            if signal != SIGHUP && std::mem::replace(&mut was_asked_before, true) {
                on_request(StopRequest::Immediate { exit_code: 128 + signal });
            } else {
                on_request(StopRequest::Clean);
            }
        }
    })?;
    HAS_LISTENER.store(true, Ordering::SeqCst);
    Ok(())
}

/// Calls `clean_up` at each SIGTERM or SIGINT, and then lets the signal end the process. If `clean_up` returns false,
/// and [`listen`] has been called, the listener decides instead.
///
/// # Errors
/// Fails if the system rejects the handler or the thread.
pub fn clean_up_on_termination(clean_up: fn() -> bool) -> std::io::Result<()> {
    let mut signals = Signals::new([SIGTERM, SIGINT])?;
    std::thread::Builder::new().name("termination".to_owned()).spawn(move || {
        for signal in &mut signals {
            if clean_up() || !HAS_LISTENER.load(Ordering::SeqCst) {
                let _ = emulate_default_handler(signal);
            }
        }
    })?;
    Ok(())
}

/// Ends the process as an uncaught Ctrl-C does, whichever handlers are installed.
pub fn end_by_interrupt() -> ! {
    let _ = emulate_default_handler(SIGINT);
    std::process::exit(128 + SIGINT)
}

/// Returns whether this process ignores SIGHUP, as it does under `nohup`, or `None` if the system does not say.
pub fn is_hangup_ignored() -> Option<bool> {
    let Ok(status) = std::fs::read_to_string("/proc/self/status") else {
        // A child process inherits an ignored signal, and then survives it.
        let shell = std::process::Command::new("/bin/sh").args(["-c", "kill -HUP $$"]).output().ok()?;
        return Some(shell.status.success());
    };
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    // SIGHUP is signal 1, which has the lowest bit.
    Some(u64::from_str_radix(mask.trim(), 16).ok()? & 1 == 1)
}

//! Records the `console.log` messages of a simulated call, without the cost of a whole call tree.

use synod_api::types::{CONSOLE_ADDRESS, ConsoleMessage, ConsoleOutput};
use synod_vm::Status;
use synod_vm::tracer::{CallEnd, CallStart, Tracer};

/// The maximum number of messages of one call.
const MAX_MESSAGES: usize = 1_000;
/// The total size of the messages after which no further message is recorded.
const MAX_BYTES: usize = 256 << 10;

#[derive(Default)]
pub(super) struct ConsoleTracer {
    pub(super) output: ConsoleOutput,
    bytes: usize,
    started_calls: usize,
    /// For each running call, outermost first, the number of messages before it started.
    earlier_messages: Vec<usize>,
}

impl Tracer for ConsoleTracer {
    const STEPS: bool = false;

    fn enter(&mut self, start: &CallStart<'_>) {
        let call = self.started_calls;
        let messages = &mut self.output.console_logs;
        self.started_calls += 1;
        self.earlier_messages.push(messages.len());
        if start.code_address != CONSOLE_ADDRESS {
            return;
        }
        if messages.len() == MAX_MESSAGES || self.bytes >= MAX_BYTES {
            self.output.console_truncated = true;
        } else if let Some(logged) = ConsoleMessage::decode(call, start.input, false) {
            self.bytes += logged.message.len();
            messages.push(logged);
        }
    }

    fn leave(&mut self, end: &CallEnd<'_>) {
        if let Some(earlier) = self.earlier_messages.pop()
            && end.status != Status::Success
        {
            for logged in &mut self.output.console_logs[earlier..] {
                logged.undone = true;
            }
        }
    }
}

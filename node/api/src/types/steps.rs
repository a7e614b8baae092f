//! Puts the calls and the events of a trace into the order in which they happened.

use super::contract::TraceView;

/// One step of a traced transaction. `call` is an index into the trace's `calls`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TraceStep {
    /// A call starts.
    Enter {
        /// The index of the call.
        call: usize,
    },
    /// A call emits an event.
    Log {
        /// The index of the emitting call.
        call: usize,
        /// The index of the event in the call's `logs`.
        log: usize,
    },
    /// A call ends.
    Leave {
        /// The index of the call.
        call: usize,
    },
}

/// A call that has started and not ended.
struct OpenCall {
    index: usize,
    started_subcalls: u32,
    emitted_logs: usize,
}

impl TraceView {
    /// Returns all steps in the order of execution. Events without an entry in `log_positions` follow the subcalls.
    pub fn steps(&self) -> Vec<TraceStep> {
        let mut steps = Vec::new();
        let mut open: Vec<OpenCall> = Vec::new();
        for (index, call) in self.calls.iter().enumerate() {
            let parent = call.parent.map(|parent| parent as usize);
            while let Some(ended) = open.pop_if(|innermost| Some(innermost.index) != parent) {
                self.finish_call(ended, &mut steps);
            }
            if let Some(caller) = open.last_mut() {
                let positions = &self.calls[caller.index].log_positions;
                let later = positions.iter().skip(caller.emitted_logs);
                let due = later.take_while(|position| **position <= caller.started_subcalls).count();
                self.emit_events(caller, due, &mut steps);
                caller.started_subcalls += 1;
            }
            steps.push(TraceStep::Enter { call: index });
            open.push(OpenCall { index, started_subcalls: 0, emitted_logs: 0 });
        }
        while let Some(ended) = open.pop() {
            self.finish_call(ended, &mut steps);
        }
        steps
    }

    fn finish_call(&self, mut call: OpenCall, steps: &mut Vec<TraceStep>) {
        self.emit_events(&mut call, usize::MAX, steps);
        steps.push(TraceStep::Leave { call: call.index });
    }

    /// Adds up to `count` further events of a call.
    fn emit_events(&self, call: &mut OpenCall, count: usize, steps: &mut Vec<TraceStep>) {
        for log in (call.emitted_logs..self.calls[call.index].logs.len()).take(count) {
            steps.push(TraceStep::Log { call: call.index, log });
            call.emitted_logs += 1;
        }
    }
}

//! Finds the call in which a transaction's failure began. The node and the CLI both use this rule.

use super::contract::{TraceView, TracedCall};

impl TraceView {
    /// Returns the index in `calls` of the innermost call that explains why the transaction failed, or `None`
    /// if it succeeded.
    ///
    /// The search starts at the top-level call, and descends into each call's last subcall for as long as
    /// that subcall failed. Earlier failed subcalls are ignored, because the caller caught them and
    /// continued. The result is the deepest visited call that has a failure reason or revert data. If no
    /// visited call has either, the result is the deepest one.
    pub fn find_cause(&self) -> Option<usize> {
        TracedCall::find_cause(&self.calls, self.omitted)
    }
}

impl TracedCall {
    /// Applies the rule of [`TraceView::find_cause`] to a list of calls, such as those of a simulation.
    /// `omitted` is the number of calls that the tracer did not record.
    pub fn find_cause(calls: &[Self], omitted: u32) -> Option<usize> {
        let mut caller = calls.first().filter(|call| !call.succeeded)?;
        let mut last_children = vec![None; calls.len()];
        for (index, call) in calls.iter().enumerate() {
            // The trace may come from a faulty node. Requiring parents to come first rules out cycles.
            if let Some(parent) = call.parent.map(|parent| parent as usize).filter(|parent| *parent < index) {
                last_children[parent] = Some(index);
            }
        }

        let mut deepest = 0;
        let mut cause = 0;
        while let Some(index) = last_children[deepest] {
            let inner = &calls[index];
            if !Self::led_to_failure(inner, caller, omitted) {
                break;
            }
            if has_explanation(inner) || !has_explanation(&calls[cause]) {
                cause = index;
            }
            deepest = index;
            caller = inner;
        }
        Some(cause)
    }

    fn led_to_failure(inner: &Self, caller: &Self, omitted: u32) -> bool {
        if inner.succeeded {
            return false;
        }
        // In a truncated trace, the last recorded call may not be the last call. It counts only if it did most of the work.
        if omitted > 0 && inner.gas_used <= caller.gas_used / 2 {
            return false;
        }
        // A caller that halted has its own cause, unless both halted alike, as when both run out of gas.
        caller.halt_reason().is_none_or(|reason| inner.halt_reason() == Some(reason))
    }

    /// Returns why the virtual machine halted this call, or `None` if the call succeeded or reverted.
    pub fn halt_reason(&self) -> Option<&str> {
        if self.output.is_empty() { self.reason.as_deref() } else { None }
    }
}

fn has_explanation(call: &TracedCall) -> bool {
    call.reason.is_some() || !call.output.is_empty()
}

#[cfg(test)]
mod tests {
    use synod_types::{Address, B256, Bytes, Height, TransactionId, U256};

    use super::*;
    use End::{CustomError, OutOfGas, SilentRevert, Success};

    #[derive(Clone, Copy, PartialEq)]
    enum End {
        Success,
        SilentRevert,
        CustomError,
        OutOfGas,
    }

    fn call(parent: Option<u32>, end: End) -> TracedCall {
        TracedCall {
            parent,
            depth: 0,
            kind: "call".to_owned(),
            caller: Address::ZERO,
            address: Address::ZERO,
            code_address: Address::ZERO,
            value: U256::ZERO,
            gas: 100,
            gas_used: 100,
            input: Bytes::new(),
            output: if end == CustomError { Bytes::from_static(&[1, 2, 3, 4]) } else { Bytes::new() },
            succeeded: end == Success,
            reason: (end == OutOfGas).then(|| "out of gas".to_owned()),
            logs: Vec::new(),
            log_positions: Vec::new(),
            self_destructed_to: None,
            self_destructed_value: None,
            undone: false,
            no_code: false,
            precompile: None,
            delegate: None,
            implementations: Vec::new(),
        }
    }

    /// Builds a call trace for a test. `outermost` is the outcome of the top-level call, and `inner` gives
    /// the parent index and the outcome of each subcall.
    fn trace(outermost: End, inner: &[(u32, End)]) -> TraceView {
        let mut calls = vec![call(None, outermost)];
        calls.extend(inner.iter().map(|(parent, end)| call(Some(*parent), *end)));
        TraceView {
            id: TransactionId(B256::ZERO),
            height: Height(1),
            block_hash: B256::ZERO.to_string().parse().unwrap(),
            index: 0,
            succeeded: outermost == Success,
            reason: None,
            gas_used: 0,
            gas_refunded: 0,
            calls,
            omitted: 0,
            cause: None,
            lacks_data: false,
            effects: Default::default(),
        }
    }

    #[test]
    fn a_failure_is_followed_to_the_innermost_call() {
        assert_eq!(trace(SilentRevert, &[(0, SilentRevert), (1, OutOfGas)]).find_cause(), Some(2));
        assert_eq!(trace(CustomError, &[(0, SilentRevert), (1, CustomError)]).find_cause(), Some(2));
        assert_eq!(trace(SilentRevert, &[(0, SilentRevert)]).find_cause(), Some(1));
        assert_eq!(trace(OutOfGas, &[(0, OutOfGas)]).find_cause(), Some(1));
    }

    #[test]
    fn a_caught_failure_is_not_the_cause() {
        assert_eq!(trace(Success, &[(0, OutOfGas)]).find_cause(), None);
        assert_eq!(trace(SilentRevert, &[(0, OutOfGas), (0, Success)]).find_cause(), Some(0));
        assert_eq!(trace(SilentRevert, &[(0, Success), (1, OutOfGas)]).find_cause(), Some(0));
        assert_eq!(trace(OutOfGas, &[(0, CustomError)]).find_cause(), Some(0));
    }

    #[test]
    fn a_silent_revert_does_not_hide_an_outer_error() {
        assert_eq!(trace(CustomError, &[(0, SilentRevert)]).find_cause(), Some(0));
    }

    #[test]
    fn a_truncated_trace_blames_only_a_call_that_used_most_of_the_gas() {
        let mut truncated = TraceView { omitted: 1, ..trace(SilentRevert, &[(0, OutOfGas)]) };
        assert_eq!(truncated.find_cause(), Some(1));
        truncated.calls[1].gas_used = 10;
        assert_eq!(truncated.find_cause(), Some(0));
    }

    #[test]
    fn invalid_parents_are_ignored() {
        let mut invalid = trace(SilentRevert, &[(99, OutOfGas)]);
        invalid.calls[0].parent = Some(0);
        assert_eq!(invalid.find_cause(), Some(0));
    }
}

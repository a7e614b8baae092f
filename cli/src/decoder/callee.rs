//! Says which code a call or an event belongs to.

use synod_api::types::{LogView, TraceStep, TraceView, TracedCall};
use synod_types::Address;

/// A called contract. A trace shows the code that really ran there, which the state after the block may no longer
/// name. Without a trace, only the address is known.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Callee {
    pub(super) address: Address,
    /// The contracts to which the call was forwarded, outermost first.
    pub(super) implementations: Vec<Address>,
    /// True if the account had no code when it was called.
    pub(super) had_no_code: bool,
}

/// The origin of an event.
#[derive(Debug, Clone)]
pub(crate) struct Emitter {
    /// The contract in whose name the event was logged.
    pub(super) contract: Callee,
    /// The contract whose code logged the event, if it ran in a delegate call.
    pub(super) delegated_code: Option<Callee>,
}

impl From<Address> for Callee {
    fn from(address: Address) -> Self {
        Self { address, implementations: Vec::new(), had_no_code: false }
    }
}

impl From<&TracedCall> for Callee {
    fn from(call: &TracedCall) -> Self {
        Self {
            address: call.code_address,
            implementations: call.implementations.clone(),
            had_no_code: call.no_code,
        }
    }
}

impl Callee {
    /// Returns the recipient of a transaction, with what its trace adds.
    pub(crate) fn of_recipient(address: Address, trace: Option<&TraceView>) -> Self {
        match trace.and_then(|trace| trace.calls.first()) {
            Some(call) if call.code_address == address => call.into(),
            _ => address.into(),
        }
    }
}

impl From<Address> for Emitter {
    fn from(address: Address) -> Self {
        Self { contract: address.into(), delegated_code: None }
    }
}

impl Emitter {
    /// Returns the origin of the events of the call at `index`.
    pub(crate) fn of_call(calls: &[TracedCall], index: usize) -> Self {
        let mut owner = index;
        // The trace may come from a faulty node. Requiring parents to come first rules out cycles.
        while calls[owner].code_address != calls[owner].address
            && let Some(parent) =
                calls[owner].parent.map(|parent| parent as usize).filter(|parent| *parent < owner)
        {
            owner = parent;
        }
        Self {
            contract: (&calls[owner]).into(),
            delegated_code: (owner != index).then(|| (&calls[index]).into()),
        }
    }

    /// Returns the events of a trace that took effect, in their order and with their origins.
    pub(crate) fn of_trace(trace: &TraceView) -> Vec<(&LogView, Self)> {
        let event = |step| match step {
            TraceStep::Log { call, log } if !trace.calls[call].undone => {
                Some((&trace.calls[call].logs[log], Self::of_call(&trace.calls, call)))
            }
            _ => None,
        };
        trace.steps().into_iter().filter_map(event).collect()
    }

    /// Returns the origin of each event of a receipt. The trace counts only where it agrees with the receipt.
    pub(crate) fn of_receipt(logs: &[LogView], trace: Option<&TraceView>) -> Vec<Self> {
        let mut traced = trace.map_or_default(Self::of_trace).into_iter();
        let emitter = |log: &LogView| match traced.next() {
            Some((traced_log, emitter)) if traced_log == log && emitter.contract.address == log.address => {
                emitter
            }
            _ => log.address.into(),
        };
        logs.iter().map(emitter).collect()
    }
}

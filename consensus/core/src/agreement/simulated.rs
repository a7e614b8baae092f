//! Lets the simulator run an [`Agreement`] like any single protocol, so that it can switch the ordering.

use alloy_primitives::B256;

use super::{Agreement, Config, Message};
use crate::committee::{
    self, Attestation, Certificate, CommitteeMessage, CommitteeProtocol, Common, FaultModel, Payload,
};

/// Lets the simulator build protocol-independent messages, which it needs to send finality certificates. The
/// consensus state machines do not use these constructors, because each has its own message type.
impl CommitteeMessage for Message {
    fn ask_body(digest: B256) -> Self {
        Self::Pbft(CommitteeMessage::ask_body(digest))
    }

    fn body(body: Payload) -> Self {
        Self::Pbft(CommitteeMessage::body(body))
    }

    fn attestation(attestation: Attestation) -> Self {
        Self::Pbft(CommitteeMessage::attestation(attestation))
    }

    fn certified(certificate: Certificate) -> Self {
        Self::Pbft(CommitteeMessage::certified(certificate))
    }

    fn as_certified(&self) -> Option<&Certificate> {
        Self::as_certified(self)
    }

    fn as_attestation(&self) -> Option<&Attestation> {
        each!(Message: self, message => message.as_attestation())
    }

    fn executed(&self) -> Option<synod_types::Slot> {
        Self::executed(self)
    }

    fn payload(&self) -> Option<&Payload> {
        each!(Message: self, message => message.payload())
    }
}

impl CommitteeProtocol for Agreement {
    const MODEL: FaultModel = FaultModel::Crash;

    fn configure(config: committee::Config) -> Config {
        Config::of(config).expect("a committee of the simulation has a known ordering")
    }

    fn common(&self) -> &Common {
        each!(Agreement: self, machine => machine.common())
    }

    fn slots(&self) -> usize {
        each!(Agreement: self, machine => machine.slots())
    }
}

//! Dispatches to the ordering (consensus protocol) that the committee's epoch record names.
//!
//! Each epoch may use a different protocol. This module wraps all protocols in one type, so that a node needs
//! only one driver, one vote journal and one wire format. Messages of an inactive protocol are dropped, like
//! messages of another epoch.
//!
//! Certificates are the exception. A member that missed a protocol switch needs the certificate of its
//! epoch's last block, but the other members may already run the new protocol. A certificate is therefore
//! accepted in any protocol's message.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use synod_types::genesis::Limits as BlockLimits;
use synod_types::{Slot, mutant};

use crate::bpcon::{self, Bpcon};
pub use crate::committee::Fault;
use crate::committee::{
    self, Certificate, Committee, CommitteeMessage, CommitteeProtocol, Event, Evidence, History, Job, Limits,
    MemberIndex, Outcome, Signer, Validity,
};
use crate::effects::{Context, Effect};
use crate::epaxos::{self, EPaxos};
use crate::fast_paxos::{self, FastPaxos};
use crate::paxos::{self, Paxos};
use crate::pbft::{self, Pbft};
use crate::protocol::{Input, Peer, Protocol, Status, Verified};
use crate::time::Time;
use crate::zab::{self, Zab};

/// The maximum size of an encoded message of any protocol, in bytes.
pub const MESSAGE_LIMIT: usize = largest_limit(&[
    pbft::MESSAGE_LIMIT,
    paxos::MESSAGE_LIMIT,
    zab::MESSAGE_LIMIT,
    fast_paxos::MESSAGE_LIMIT,
    bpcon::MESSAGE_LIMIT,
    epaxos::MESSAGE_LIMIT,
]) + 16;

const fn largest_limit(limits: &[usize]) -> usize {
    match limits {
        [] => 0,
        [first, rest @ ..] => {
            let other = largest_limit(rest);
            if *first > other { *first } else { other }
        }
    }
}

/// One member's consensus state machine for one epoch.
#[derive(Debug)]
pub enum Agreement {
    /// The state machine of [`crate::pbft`].
    Pbft(Box<Pbft>),
    /// The state machine of [`crate::paxos`].
    Paxos(Box<Paxos>),
    /// The state machine of [`crate::zab`].
    Zab(Box<Zab>),
    /// The state machine of [`crate::fast_paxos`].
    FastPaxos(Box<FastPaxos>),
    /// The state machine of [`crate::bpcon`].
    Bpcon(Box<Bpcon>),
    /// The state machine of [`crate::epaxos`].
    EPaxos(Box<EPaxos>),
}

/// The configuration of the active protocol.
#[derive(Debug, Clone)]
pub enum Config {
    /// The configuration for PBFT.
    Pbft(Box<pbft::Config>),
    /// The configuration for Multi-Paxos.
    Paxos(Box<paxos::Config>),
    /// The configuration for Zab.
    Zab(Box<zab::Config>),
    /// The configuration for Fast Paxos.
    FastPaxos(Box<fast_paxos::Config>),
    /// The configuration for BPCon.
    Bpcon(Box<bpcon::Config>),
    /// The configuration for EPaxos.
    EPaxos(Box<epaxos::Config>),
}

/// A message between committee members, in any of the protocols.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// A PBFT message.
    Pbft(pbft::Message),
    /// A Multi-Paxos message.
    Paxos(paxos::Message),
    /// A Zab message.
    Zab(zab::Message),
    /// A Fast Paxos message.
    FastPaxos(fast_paxos::Message),
    /// A BPCon message.
    Bpcon(bpcon::Message),
    /// An EPaxos message.
    EPaxos(epaxos::Message),
}

/// A vote journal record, in any of the protocols.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// A PBFT journal record.
    Pbft(pbft::Record),
    /// A Multi-Paxos journal record.
    Paxos(paxos::Record),
    /// A Zab journal record.
    Zab(zab::Record),
    /// A Fast Paxos journal record.
    FastPaxos(fast_paxos::Record),
    /// A BPCon journal record.
    Bpcon(bpcon::Record),
    /// An EPaxos journal record.
    EPaxos(epaxos::Record),
}

/// The error for an epoch record that names a consensus protocol which this build does not support.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the committee orders by {0:?}, which this version of synod does not know: update synod")]
pub struct UnknownOrdering(pub String);

/// Matches on an enum with one variant per consensus protocol, and evaluates the expression with the
/// variant's content. The second form of the macro also gives the expression a type alias for the protocol.
macro_rules! each {
    ($kind:ident: $value:expr, $own:ident => $answer:expr) => {
        match $value {
            $kind::Pbft($own) => $answer,
            $kind::Paxos($own) => $answer,
            $kind::Zab($own) => $answer,
            $kind::FastPaxos($own) => $answer,
            $kind::Bpcon($own) => $answer,
            $kind::EPaxos($own) => $answer,
        }
    };
    ($kind:ident: $value:expr, $own:ident of $protocol:ident => $answer:expr) => {
        match $value {
            $kind::Pbft($own) => {
                type $protocol = Pbft;
                $answer
            }
            $kind::Paxos($own) => {
                type $protocol = Paxos;
                $answer
            }
            $kind::Zab($own) => {
                type $protocol = Zab;
                $answer
            }
            $kind::FastPaxos($own) => {
                type $protocol = FastPaxos;
                $answer
            }
            $kind::Bpcon($own) => {
                type $protocol = Bpcon;
                $answer
            }
            $kind::EPaxos($own) => {
                type $protocol = EPaxos;
                $answer
            }
        }
    };
}

// Declared after the `each` macro, because the module uses it.
mod simulated;

impl Config {
    /// Creates the configuration for the committee's consensus protocol. Uses the default limits, lowered so
    /// that a proposed transaction batch fits into a block.
    pub fn new(
        committee: Committee,
        signer: Option<Signer>,
        validity: Arc<dyn Validity>,
        block: &BlockLimits,
    ) -> Result<Self, UnknownOrdering> {
        Self::with_limits(committee, signer, validity, block, Limits::default())
    }

    /// Like `new`, but uses the node's own limits instead of the defaults.
    pub fn with_limits(
        committee: Committee,
        signer: Option<Signer>,
        validity: Arc<dyn Validity>,
        block: &BlockLimits,
        own: Limits,
    ) -> Result<Self, UnknownOrdering> {
        let limits = Limits {
            batch_bytes: own.batch_bytes.min(block.block_bytes as usize),
            batch_transactions: own.batch_transactions.min(block.block_transactions as usize),
            ..own
        };
        Self::of(committee::Config { committee, signer, validity, limits, horizon: Arc::default() })
    }

    /// Creates the configuration for the committee's consensus protocol. Unlike `new`, does not lower the
    /// limits on transaction batches to fit a block.
    pub fn of(config: committee::Config) -> Result<Self, UnknownOrdering> {
        let ordering = config.committee.record().ordering.clone();
        match ordering.as_str() {
            Pbft::NAME => Ok(Self::Pbft(Box::new(Pbft::configure(config)))),
            Paxos::NAME => Ok(Self::Paxos(Box::new(Paxos::configure(config)))),
            Zab::NAME => Ok(Self::Zab(Box::new(Zab::configure(config)))),
            FastPaxos::NAME => Ok(Self::FastPaxos(Box::new(FastPaxos::configure(config)))),
            Bpcon::NAME => Ok(Self::Bpcon(Box::new(Bpcon::configure(config)))),
            EPaxos::NAME => Ok(Self::EPaxos(Box::new(EPaxos::configure(config)))),
            _ => Err(UnknownOrdering(ordering)),
        }
    }

    /// Returns the committee of the epoch.
    pub fn committee(&self) -> &Committee {
        each!(Config: self, config => &config.committee)
    }

    /// Returns the signer of this member's votes, or `None` on a non-voting node.
    pub fn signer(&self) -> Option<&Signer> {
        each!(Config: self, config => config.signer.as_ref())
    }

    /// Returns this member's index in the committee, or `None` on a non-voting node.
    pub fn me(&self) -> Option<MemberIndex> {
        self.signer().map(Signer::index)
    }

    /// Wraps a certificate in a message of the active protocol, to send to a follower or a lagging member.
    pub fn certified(&self, certificate: Certificate) -> Message {
        each!(Config: self, _config of P => P::wrap_message(CommitteeMessage::certified(certificate)))
    }
}

impl Message {
    /// Returns the block certificate if this is a `Certified` message.
    pub fn as_certified(&self) -> Option<&Certificate> {
        each!(Message: self, message => message.as_certified())
    }

    /// Returns the last log slot that the sender has executed and stored durably, if the message reports it.
    pub fn executed(&self) -> Option<Slot> {
        each!(Message: self, message => CommitteeMessage::executed(message))
    }

    /// True if the message is a complaint (a request to replace the primary).
    pub fn is_complaint(&self) -> bool {
        matches!(self, Self::Pbft(pbft::Message::Complaint(_)) | Self::Bpcon(bpcon::Message::Complaint(_)))
    }

    /// True if the message carries a transaction batch. A full message queue drops such messages before it
    /// drops votes.
    pub fn has_body(&self) -> bool {
        each!(Message: self, message => message.payload().is_some())
    }
}

/// Describes the misbehaviour that the evidence proves, or returns `None` if the evidence is invalid. PBFT
/// and BPCon sign with different domain tags, so a statement is valid only under its own protocol's rules.
pub fn proves(evidence: &Evidence, committee: &Committee) -> Option<String> {
    pbft::evidence::proves(evidence, committee).or_else(|| bpcon::evidence::proves(evidence, committee))
}

impl Agreement {
    /// Returns the certificate of the epoch's last block, once that block is certified and locally durable.
    pub fn end_certificate(&self) -> Option<&Certificate> {
        each!(Agreement: self, machine => machine.common().end_certificate())
    }

    /// Returns the height of the highest block that this member has stored or voted on.
    pub fn highest_known(&self) -> synod_types::Height {
        each!(Agreement: self, machine => machine.common().highest_known_height())
    }
}

/// Converts one consensus protocol's state machine, messages and journal records to and from the enums that
/// cover all protocols.
trait WrappedProtocol: CommitteeProtocol {
    fn into_agreement(self) -> Agreement;
    fn wrap_message(message: Self::Message) -> Message;
    fn wrap_record(record: Self::Record) -> Record;
    /// Unwraps a message of this protocol. Returns `None` for another protocol's message.
    fn unwrap_message(message: Message) -> Option<Self::Message>;
    fn unwrap_message_ref(message: &Message) -> Option<&Self::Message>;
    fn unwrap_record(record: Record) -> Option<Self::Record>;
}

macro_rules! member {
    ($module:ident::$protocol:ident) => {
        impl WrappedProtocol for $protocol {
            fn into_agreement(self) -> Agreement {
                Agreement::$protocol(Box::new(self))
            }

            fn wrap_message(message: $module::Message) -> Message {
                Message::$protocol(message)
            }

            fn wrap_record(record: $module::Record) -> Record {
                Record::$protocol(record)
            }

            fn unwrap_message(message: Message) -> Option<$module::Message> {
                if let Message::$protocol(message) = message { Some(message) } else { None }
            }

            fn unwrap_message_ref(message: &Message) -> Option<&$module::Message> {
                if let Message::$protocol(message) = message { Some(message) } else { None }
            }

            fn unwrap_record(record: Record) -> Option<$module::Record> {
                if let Record::$protocol(record) = record { Some(record) } else { None }
            }
        }
    };
}

member!(pbft::Pbft);
member!(paxos::Paxos);
member!(zab::Zab);
member!(fast_paxos::FastPaxos);
member!(bpcon::Bpcon);
member!(epaxos::EPaxos);

/// Runs a step of protocol `P`, and forwards the step's records and effects to the outer context.
fn run_in_inner_context<P: WrappedProtocol, T>(
    outer: &mut Context<'_, Agreement>,
    step: impl FnOnce(&mut Context<'_, P>) -> T,
) -> T {
    let mut records = Vec::new();
    let mut restates = false;
    let mut effects = Vec::new();
    let now = outer.now();
    let wall = outer.wall();
    let mut inner = Context::new(now, wall, outer.random(), &mut records, &mut restates, &mut effects);
    let result = step(&mut inner);
    let records = records.into_iter().map(P::wrap_record);
    if restates {
        outer.restate(records.collect());
    } else {
        records.for_each(|record| outer.persist(record));
    }
    for effect in effects {
        outer.effect(wrap_effect::<P>(effect));
    }
    result
}

fn wrap_effect<P: WrappedProtocol>(effect: Effect<P>) -> Effect<Agreement> {
    match effect {
        Effect::Send { to, message } => Effect::Send { to, message: P::wrap_message(message) },
        Effect::Broadcast(message) => Effect::Broadcast(P::wrap_message(message)),
        Effect::Append { position, block_hash, body, digest, settled } => {
            Effect::Append { position, block_hash, body, digest, settled }
        }
        Effect::Rewind { to, block_hash } => Effect::Rewind { to, block_hash },
        Effect::Load { block_hash } => Effect::Load { block_hash },
        Effect::Start(job) => Effect::Start(job),
        Effect::Cancel => Effect::Cancel,
        Effect::Accuse { peer, fault } => Effect::Accuse { peer, fault },
        Effect::Tell(event) => Effect::Tell(event),
    }
}

/// Converts an input to the input type of protocol `P`. Returns `None` for another protocol's message.
fn unwrap_input<P: WrappedProtocol>(input: Input<Agreement>) -> Option<Input<P>> {
    Some(match input {
        Input::Message { from, message } => {
            Input::Message { from, message: Verified::new(P::unwrap_message(message.into_inner())?) }
        }
        Input::Connected(peer) => Input::Connected(peer),
        Input::Disconnected(peer) => Input::Disconnected(peer),
        Input::Demand { oldest_since, turn_since, bytes } => {
            Input::Demand { oldest_since, turn_since, bytes }
        }
        Input::Executed { position, block_hash } => Input::Executed { position, block_hash },
        Input::Refused { block_hash, reason } => Input::Refused { block_hash, reason },
        Input::Loaded { block_hash, body } => Input::Loaded { block_hash, body },
        Input::Done(outcome) => Input::Done(outcome),
        Input::Wake => Input::Wake,
    })
}

fn check<P: WrappedProtocol>(
    config: &P::Config,
    from: Peer,
    message: Message,
) -> Result<Verified<Message>, Fault> {
    let certificate =
        if mutant!("certificate-of-one-ordering") { None } else { message.as_certified().cloned() };
    let message = match certificate {
        Some(certificate) => CommitteeMessage::certified(certificate),
        None => P::unwrap_message(message).ok_or(Fault::OtherProtocol)?,
    };
    let verified = P::check(config, from, message)?;
    Ok(Verified::new(P::wrap_message(verified.into_inner())))
}

fn recover<P: WrappedProtocol>(
    config: P::Config,
    records: Vec<Record>,
    history: History,
    context: &mut Context<'_, Agreement>,
) -> P {
    let records = records.into_iter().filter_map(P::unwrap_record).collect();
    run_in_inner_context(context, |inner| P::recover(config, records, history, inner))
}

fn step<P: WrappedProtocol>(machine: &mut P, input: Input<Agreement>, context: &mut Context<'_, Agreement>) {
    if let Some(input) = unwrap_input(input) {
        run_in_inner_context(context, |inner| machine.step(input, inner));
    }
}

impl Protocol for Agreement {
    /// The name shared by all committee protocols. [`Status::protocol`] names the active protocol.
    const NAME: &'static str = "committee";
    type Config = Config;
    type Message = Message;
    type Record = Record;
    type History = History;
    type Job = Job;
    type Outcome = Outcome;
    type Event = Event;
    type Fault = Fault;

    fn check(config: &Config, from: Peer, message: Message) -> Result<Verified<Message>, Fault> {
        each!(Config: config, config of P => check::<P>(config, from, message))
    }

    /// True if the message is worth verifying. Another protocol's message always passes, so that `check` can
    /// report the fault.
    fn awaits(config: &Config, message: &Message) -> bool {
        each!(Config: config, config of P => P::unwrap_message_ref(message).is_none_or(|own| P::awaits(config, own)))
    }

    fn is_promise_free(message: &Message) -> bool {
        each!(Message: message, message of P => P::is_promise_free(message))
    }

    fn recover(
        config: Config,
        records: Vec<Record>,
        history: History,
        context: &mut Context<'_, Self>,
    ) -> Self {
        each!(Config: config, config of P => recover::<P>(*config, records, history, context).into_agreement())
    }

    fn step(&mut self, input: Input<Self>, context: &mut Context<'_, Self>) {
        each!(Agreement: self, machine => step(&mut **machine, input, context));
    }

    fn wake_at(&self) -> Option<Time> {
        each!(Agreement: self, machine => machine.wake_at())
    }

    fn status(&self) -> Status {
        each!(Agreement: self, machine => machine.status())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use alloy_primitives::B256;
    use synod_types::{BlockHash, Epoch, Height, Position, SecretKey};

    use super::*;
    use crate::committee::{Attestation, Attested, EpochRecord, FaultModel, Member, Payload, Signatures};

    #[derive(Debug)]
    struct Any;

    impl Validity for Any {
        fn check(&self, _: &Payload) -> Result<(), crate::committee::InvalidPayload> {
            Ok(())
        }
    }

    const ORDERINGS: [(&str, FaultModel); 6] = [
        (Pbft::NAME, FaultModel::Byzantine),
        (Paxos::NAME, FaultModel::Crash),
        (Zab::NAME, FaultModel::Crash),
        (FastPaxos::NAME, FaultModel::Crash),
        (Bpcon::NAME, FaultModel::Byzantine),
        (EPaxos::NAME, FaultModel::Crash),
    ];

    /// Returns a non-voting node's configuration for the given protocol, and a certificate signed by its
    /// committee.
    fn learner_config_and_certificate((ordering, model): (&str, FaultModel)) -> (Config, Certificate) {
        let keys: Vec<_> = (1..=4).map(|seed| SecretKey::from_seed(&[seed; 32])).collect();
        let member = |key: &SecretKey| Member::new(key.public().to_string()[..8].to_owned(), key.public());
        let members = keys.iter().map(member).collect();
        let record =
            EpochRecord { epoch: Epoch(2), ordering: ordering.to_owned(), model, base: Height(7), members };
        let committee = Committee::new(B256::ZERO, record).unwrap();
        let statement = Attested {
            position: Position { epoch: Epoch(2), slot: Slot(3) },
            height: Height(10),
            block_hash: BlockHash(B256::repeat_byte(5)),
        };
        let signed: BTreeMap<_, _> = keys[..3]
            .iter()
            .map(|key| Signer::new(&committee, key.clone()).unwrap())
            .map(|signer| (signer.index(), Attestation::new(&committee, &signer, statement).signature))
            .collect();
        let certificate = Certificate { statement, signatures: Signatures::new(&signed) };
        let validity = Arc::new(Any);
        let limits = Limits::default();
        let config = committee::Config { committee, signer: None, validity, limits, horizon: Arc::default() };
        (Config::of(config).unwrap(), certificate)
    }

    /// A lagging member accepts the certificate of its epoch's end from members that already run another
    /// protocol.
    #[test]
    fn only_valid_certificates_are_accepted_in_messages_of_another_protocol() {
        let senders = ORDERINGS.map(|ordering| (ordering.0, learner_config_and_certificate(ordering).0));
        for ordering in ORDERINGS {
            let (config, certificate) = learner_config_and_certificate(ordering);
            for (sender, sender_config) in &senders {
                let message = sender_config.certified(certificate.clone());
                let checked = Agreement::check(&config, Peer(9), message).unwrap().into_inner();
                assert_eq!(checked, config.certified(certificate.clone()), "{sender} to {ordering:?}");
            }
            let mut forged = certificate;
            forged.statement.height = Height(11);
            let message = Message::Zab(CommitteeMessage::certified(forged));
            assert!(Agreement::check(&config, Peer(9), message).is_err());
        }
        let (config, _) = learner_config_and_certificate(ORDERINGS[1]);
        let vote = Message::Zab(zab::Message::AskBody { digest: B256::ZERO });
        assert_eq!(Agreement::check(&config, Peer(1), vote).unwrap_err(), Fault::OtherProtocol);
    }
}

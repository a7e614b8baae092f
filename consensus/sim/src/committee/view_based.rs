//! Gives PBFT and BPCon one interface for code that builds Byzantine messages: the traitors of scenes, and the
//! exhaustive search in the tests. BPCon's ballots are called views here.

use synod_consensus_core::bpcon::{self, Bpcon};
use synod_consensus_core::committee::{Attestation, Certificate, Config, Payload, Signatures};
use synod_consensus_core::pbft::{self, Pbft};
use synod_consensus_core::views::messages::{
    Carried, Choice, Decision, NewView, Phase, View, ViewChange, Vote,
};

use super::ordering::Simulated;

/// A protocol with views, in which a proposal is followed by two rounds of votes.
pub trait ViewBased: Simulated<Config = Config> + Clone {
    type Phase: Phase;
    type Carried: Carried;
    /// True if the primary collects the first round of votes, and casts one itself. Otherwise the other members
    /// broadcast their votes, and the proposal counts as the primary's vote.
    const PRIMARY_COLLECTS: bool;

    /// Returns the view that this member is in, or is changing to.
    fn current_view(&self) -> View;

    /// Builds the message with this content, if the protocol has such a message.
    fn message(content: Content<Self>) -> Option<Self::Message>;

    /// Returns the content of a vote, attestation, VIEW-CHANGE or NEW-VIEW.
    fn statement(message: Self::Message) -> Option<Content<Self>>;

    /// Returns the content of a proof or a commit certificate.
    fn quorum_content(message: Self::Message) -> Option<Content<Self>>;

    fn complaint(view: View) -> Self::Message;

    /// Builds the content of a VIEW-CHANGE, if the protocol can express the report.
    fn carried(view: View, report: Report<Self>) -> Option<Self::Carried>;

    fn has_payload(&self, choice: Choice) -> bool;

    /// Returns the votes that this member may have counted without sending them.
    fn unsent_votes(&self) -> Vec<(Self::Phase, Choice)> {
        Vec::new()
    }
}

/// The content of a message that carries signatures.
#[derive(Clone)]
pub enum Content<P: ViewBased> {
    Vote(Vote<P::Phase>, Option<Payload>),
    Proof(Vote<P::Phase>, Signatures),
    Decision(Decision),
    ViewChange(ViewChange<P::Carried>),
    NewView(NewView<P::Phase, P::Carried>),
    Attestation(Attestation),
    Certificate(Certificate),
}

/// The state of the slot, as a VIEW-CHANGE reports it.
#[derive(Clone)]
pub enum Report<P: ViewBased> {
    Nothing,
    Echoed(Vote<P::Phase>),
    Proven(Vote<P::Phase>, Signatures),
    Certified(Certificate),
}

impl ViewBased for Pbft {
    type Phase = pbft::messages::Phase;
    type Carried = pbft::messages::CarriedOver;
    const PRIMARY_COLLECTS: bool = false;

    fn current_view(&self) -> View {
        self.view().0
    }

    fn message(content: Content<Self>) -> Option<pbft::Message> {
        use pbft::messages::{Message, Phase};
        Some(match content {
            Content::Vote(vote, body) => match vote.phase {
                Phase::PrePrepare => Message::PrePrepare { vote, body },
                Phase::Prepare => Message::Prepare(vote),
                Phase::Commit => Message::Commit(vote),
            },
            Content::Proof(..) => return None,
            Content::Decision(decision) => Message::Decided(decision),
            Content::ViewChange(change) => Message::ViewChange(change),
            Content::NewView(new_view) => Message::NewView(new_view),
            Content::Attestation(attestation) => Message::Attestation(attestation),
            Content::Certificate(certificate) => Message::Certified(certificate),
        })
    }

    fn statement(message: pbft::Message) -> Option<Content<Self>> {
        use pbft::Message;
        match message {
            Message::PrePrepare { vote, body } => Some(Content::Vote(vote, body)),
            Message::Prepare(vote) | Message::Commit(vote) => Some(Content::Vote(vote, None)),
            Message::ViewChange(change) => Some(Content::ViewChange(change)),
            Message::NewView(new_view) => Some(Content::NewView(new_view)),
            Message::Attestation(attestation) => Some(Content::Attestation(attestation)),
            _ => None,
        }
    }

    fn quorum_content(message: pbft::Message) -> Option<Content<Self>> {
        match message {
            pbft::Message::Decided(decision) => Some(Content::Decision(decision)),
            _ => None,
        }
    }

    fn complaint(view: View) -> pbft::Message {
        pbft::Message::Complaint(view)
    }

    fn carried(view: View, report: Report<Self>) -> Option<Self::Carried> {
        use pbft::messages::{CarriedOver, Prepared};
        let mut carried = CarriedOver { view, stable: None, prepared: Vec::new() };
        match report {
            Report::Nothing => {}
            Report::Echoed(_) => return None,
            Report::Proven(pre_prepare, prepares) => {
                carried.prepared.push(Prepared { pre_prepare, prepares });
            }
            Report::Certified(certificate) => carried.stable = Some(certificate),
        }
        Some(carried)
    }

    fn has_payload(&self, choice: Choice) -> bool {
        self.stands_on_body(choice)
    }
}

impl ViewBased for Bpcon {
    type Phase = bpcon::messages::Phase;
    type Carried = bpcon::messages::CarriedOver;
    const PRIMARY_COLLECTS: bool = true;

    fn current_view(&self) -> View {
        self.ballot().0
    }

    fn message(content: Content<Self>) -> Option<bpcon::Message> {
        use bpcon::messages::{Message, Phase, Proof};
        Some(match content {
            Content::Vote(vote, body) => match vote.phase {
                Phase::PrePrepare => Message::PrePrepare { vote, body },
                Phase::Echo => Message::Echo(vote),
                Phase::Accept => Message::Accepted(vote),
            },
            Content::Proof(pre_prepare, echoes) => Message::Prepare(Proof { pre_prepare, echoes }),
            Content::Decision(decision) => Message::Committed(decision),
            Content::ViewChange(promise) => Message::Promise(promise),
            Content::NewView(new_ballot) => Message::NewBallot(new_ballot),
            Content::Attestation(attestation) => Message::Attestation(attestation),
            Content::Certificate(certificate) => Message::Certified(certificate),
        })
    }

    fn statement(message: bpcon::Message) -> Option<Content<Self>> {
        use bpcon::Message;
        match message {
            Message::PrePrepare { vote, body } => Some(Content::Vote(vote, body)),
            Message::Echo(vote) | Message::Accepted(vote) => Some(Content::Vote(vote, None)),
            Message::Promise(promise) => Some(Content::ViewChange(promise)),
            Message::NewBallot(new_ballot) => Some(Content::NewView(new_ballot)),
            Message::Attestation(attestation) => Some(Content::Attestation(attestation)),
            _ => None,
        }
    }

    fn quorum_content(message: bpcon::Message) -> Option<Content<Self>> {
        match message {
            bpcon::Message::Prepare(proof) => Some(Content::Proof(proof.pre_prepare, proof.echoes)),
            bpcon::Message::Committed(decision) => Some(Content::Decision(decision)),
            _ => None,
        }
    }

    fn complaint(view: View) -> bpcon::Message {
        bpcon::Message::Complaint(view)
    }

    fn carried(view: View, report: Report<Self>) -> Option<Self::Carried> {
        use bpcon::messages::{CarriedOver, Proof};
        let mut carried = CarriedOver { view, stable: None, accepted: Vec::new(), echoed: Vec::new() };
        match report {
            Report::Nothing => {}
            Report::Echoed(proposal) => carried.echoed.push(proposal),
            Report::Proven(pre_prepare, echoes) => carried.accepted.push(Proof { pre_prepare, echoes }),
            Report::Certified(certificate) => carried.stable = Some(certificate),
        }
        Some(carried)
    }

    fn has_payload(&self, choice: Choice) -> bool {
        self.stands_on_body(choice)
    }

    /// The primary's own votes leave it only inside proofs and commit certificates.
    fn unsent_votes(&self) -> Vec<(Self::Phase, Choice)> {
        use bpcon::messages::Phase;
        let promises = self.promises();
        let echoes = promises.echoed.into_values().map(|choice| (Phase::Echo, choice));
        let acceptances = promises.accepted.into_values().map(|choice| (Phase::Accept, choice));
        echoes.chain(acceptances).collect()
    }
}

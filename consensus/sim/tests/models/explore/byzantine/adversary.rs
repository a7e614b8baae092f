//! Computes which messages the Byzantine members can send, given what the honest members have signed.
//!
//! The adversary builds valid and invalid messages alike, and the shipped validation selects those that
//! reach a member. Signatures are deterministic, so certificates are built in advance with all keys. A
//! certificate becomes available only when every honest member in it has really signed its part.

use std::collections::BTreeMap;

use synod_consensus_core::committee::certificate::ATTESTATION_TAG;
use synod_consensus_core::committee::{Attestation, Certificate, MemberIndex, Signatures};
use synod_consensus_core::views::messages::{
    Carried, Choice, Decision, NewView, Phase, View, ViewChange, Vote,
};
use synod_sim::committee::view_based::{Content, Report, ViewBased};
use synod_types::{Signature, codec};

use super::messages::{Kind, Meaning, MessageId, MessageSet, Messages, Variant, ids, only};
use super::setting::{MEMBERS, Map, Setting, Value};

/// The Byzantine members, which collude and see every message.
#[derive(Default)]
pub(super) struct Adversary {
    /// For each set of honest statements, the messages that need exactly those statements.
    unlocked_by: BTreeMap<MessageSet, MessageSet>,
    /// The NEW-VIEWs that can be built from any part of a set of VIEW-CHANGEs.
    new_views: Map<MessageSet, MessageSet>,
}

impl Adversary {
    pub(super) fn new<P: ViewBased>(setting: &Setting, messages: &mut Messages<P>) -> Self {
        let mut adversary = Self::default();
        for &me in &setting.byzantine {
            let mut builder = Builder { setting, messages, adversary: &mut adversary, me };
            builder.offer_view_changes(&Report::Nothing, Variant::Plain, MessageSet::ZERO);
            for value in Value::ALL {
                builder.offer_attestations(value);
                for view in setting.views() {
                    builder.offer_votes(view, value);
                    builder.offer_proofs(view, value);
                    builder.offer_decisions(value.choice(view));
                }
            }
        }
        adversary
    }

    /// Returns all messages that can be delivered once the honest members have signed `signed`.
    pub(super) fn available<P: ViewBased>(
        &mut self,
        setting: &Setting,
        messages: &mut Messages<P>,
        signed: MessageSet,
    ) -> MessageSet {
        let mut available = signed;
        for (needed, unlocked) in &self.unlocked_by {
            if *needed & signed == *needed {
                available |= *unlocked;
            }
        }
        let mut builder = Builder { setting, messages, adversary: self, me: setting.byzantine[0] };
        for view in setting.views().skip(1) {
            let changes = available & builder.messages.groups[&(Kind::ViewChange, view)];
            available |= builder.new_views(changes);
        }
        available
    }
}

/// Builds the messages of the Byzantine member `me`.
struct Builder<'a, P: ViewBased> {
    setting: &'a Setting,
    messages: &'a mut Messages<P>,
    adversary: &'a mut Adversary,
    me: MemberIndex,
}

const INVALID_SIGNATURE: Signature = Signature([0xff; 64]);

impl<P: ViewBased> Builder<'_, P> {
    /// Offers a vote of every phase, whatever this member's role is, and forgeries in every member's name.
    fn offer_votes(&mut self, view: View, value: Value) {
        for phase in P::Phase::ALL {
            let vote = self.vote(self.me, phase, value.choice(view));
            self.offer(Content::Vote(vote, None), Variant::Plain, MessageSet::ZERO);
            if phase == P::Phase::ALL[0] && value != Value::Empty {
                let content = Content::Vote(vote, value.payload().cloned());
                self.offer(content, Variant::WithPayload, MessageSet::ZERO);
            }
            for member in self.setting.committee.indexes() {
                let forged = Vote { member, signature: INVALID_SIGNATURE, ..vote };
                self.offer(Content::Vote(forged, None), Variant::Forged(member), MessageSet::ZERO);
            }
        }
    }

    /// Offers proofs (prepared certificates), alone and inside VIEW-CHANGEs.
    fn offer_proofs(&mut self, view: View, value: Value) {
        let [propose, first_vote, _] = P::Phase::ALL;
        let choice = value.choice(view);
        let primary = view.primary(&self.setting.committee);
        let genuine = self.vote(primary, propose, choice);
        let proposals = [
            (genuine, self.required_statements(primary, Meaning::of_vote(propose, choice))),
            (Vote { signature: INVALID_SIGNATURE, ..genuine }, MessageSet::ZERO),
        ];
        let sets = self.vote_sets(first_vote, choice);
        for (proposal, for_proposal) in proposals {
            self.offer_view_changes(&Report::Echoed(proposal), Variant::Echoed(view, value), for_proposal);
            for (signatures, for_votes) in &sets {
                let needed = for_proposal | *for_votes;
                self.offer(Content::Proof(proposal, signatures.clone()), Variant::Plain, needed);
                self.offer_view_changes(
                    &Report::Proven(proposal, signatures.clone()),
                    Variant::Plain,
                    needed,
                );
            }
        }
    }

    fn offer_decisions(&mut self, choice: Choice) {
        for (commits, needed) in self.vote_sets(P::Phase::ALL[2], choice) {
            self.offer(Content::Decision(Decision { choice, commits }), Variant::Plain, needed);
        }
    }

    /// Offers an attestation and forgeries, and block certificates alone and inside VIEW-CHANGEs.
    fn offer_attestations(&mut self, value: Value) {
        let statement = value.block();
        let attestation = Attestation::new(&self.setting.committee, self.setting.signer(self.me), statement);
        self.offer(Content::Attestation(attestation), Variant::Plain, MessageSet::ZERO);
        for member in self.setting.committee.indexes() {
            let forged = Attestation { member, signature: INVALID_SIGNATURE, ..attestation };
            self.offer(Content::Attestation(forged), Variant::Forged(member), MessageSet::ZERO);
        }
        let meaning = Meaning::of_block(Kind::Attestation, statement);
        for (signatures, needed) in self.signature_sets(meaning, ATTESTATION_TAG, &codec::encode(&statement))
        {
            let certificate = Certificate { statement, signatures };
            self.offer(Content::Certificate(certificate.clone()), Variant::Plain, needed);
            self.offer_view_changes(&Report::Certified(certificate), Variant::Plain, needed);
        }
    }

    fn offer_view_changes(&mut self, report: &Report<P>, variant: Variant, needed: MessageSet) {
        for view in self.setting.views().skip(1) {
            let Some(content) = P::carried(view, report.clone()) else { return };
            let change = ViewChange::new(&self.setting.committee, self.setting.signer(self.me), content);
            self.offer(Content::ViewChange(change), variant, needed);
        }
    }

    /// Returns the NEW-VIEWs that can be built from `changes`, which are VIEW-CHANGEs for one view. Tries
    /// every selection that has at most one VIEW-CHANGE of each member.
    fn new_views(&mut self, changes: MessageSet) -> MessageSet {
        if let Some(known) = self.adversary.new_views.get(&changes) {
            return *known;
        }
        let mut selected = ids(changes);
        let sender = |id: &MessageId| self.messages.label(*id).sender;
        selected.sort_by_key(sender);
        let rivals = selected.windows(2).find(|pair| sender(&pair[0]) == sender(&pair[1]));
        let mut new_views = MessageSet::ZERO;
        // If two VIEW-CHANGEs have the same sender, every selection omits one of those two.
        for omitted in rivals.unwrap_or(&selected) {
            new_views |= self.new_views(changes ^ only(*omitted));
        }
        if rivals.is_none() {
            new_views |= self.new_views_of_selection(&selected);
        }
        self.adversary.new_views.insert(changes, new_views);
        new_views
    }

    /// Tries a selection of VIEW-CHANGEs as it is. If it lacks one for a quorum, also tries to complete it
    /// with a duplicate, and with a forgery.
    fn new_views_of_selection(&mut self, selected: &[MessageId]) -> MessageSet {
        let changes: Vec<_> = selected.iter().map(|id| self.view_change(*id)).collect();
        let mut new_views = self.sign_new_views(&changes);
        if changes.len() + 1 != self.setting.committee.quorum() {
            return new_views;
        }
        let mut fillers = vec![changes[0].clone()];
        for member in self.setting.committee.indexes() {
            if changes.iter().all(|change| change.member != member) {
                fillers.push(ViewChange { member, signature: INVALID_SIGNATURE, ..changes[0].clone() });
            }
        }
        for filler in fillers {
            let mut completed = changes.clone();
            completed.push(filler);
            completed.sort_by_key(|change| change.member);
            new_views |= self.sign_new_views(&completed);
        }
        new_views
    }

    /// Signs NEW-VIEWs with exactly these VIEW-CHANGEs: for every view, with every proposal and with none.
    fn sign_new_views(&mut self, changes: &[ViewChange<P::Carried>]) -> MessageSet {
        let setting = self.setting;
        let certified_at = changes.iter().position(|change| change.content.stable().is_some());
        let variant = certified_at.map_or(Variant::Plain, Variant::CertifiedAt);
        let mut new_views = MessageSet::ZERO;
        for view in setting.views().skip(1) {
            let primary = view.primary(&setting.committee);
            let mut sender = self.me;
            let mut proposals = vec![Vec::new()];
            if setting.byzantine.contains(&primary) {
                sender = primary;
                for value in Value::ALL {
                    proposals.push(vec![self.vote(primary, P::Phase::ALL[0], value.choice(view))]);
                }
            }
            for proposal in proposals {
                let signer = setting.signer(sender);
                let new_view = NewView::new(&setting.committee, signer, view, changes.to_vec(), proposal);
                if let Some(id) = self.messages.add(setting, sender, Content::NewView(new_view), variant) {
                    new_views |= only(id);
                }
            }
        }
        new_views
    }

    fn view_change(&self, id: MessageId) -> ViewChange<P::Carried> {
        let message = self.messages.verified(id).expect("an available message exists");
        match P::statement(message.clone().into_inner()) {
            Some(Content::ViewChange(change)) => change,
            _ => unreachable!("only VIEW-CHANGEs are selected"),
        }
    }

    /// Returns the sets of signatures that are offered as a certificate for `choice` in `phase`. They include
    /// genuine certificates of other statements, which differ in the phase, the view or the value.
    fn vote_sets(&mut self, phase: P::Phase, choice: Choice) -> Vec<(Signatures, MessageSet)> {
        let meaning = Meaning::of_vote(phase, choice);
        let mut sets = self.signature_sets(meaning, phase.tag(), &codec::encode(&choice));
        let [_, first_vote, commit] = P::Phase::ALL;
        let other_phase = if phase == commit { first_vote } else { commit };
        sets.push(self.quorum_of(other_phase, choice));
        let other_views = self.setting.views().map(|view| Choice { view, ..choice });
        let other_values = Value::ALL.map(|value| value.choice(choice.view));
        for other in other_views.chain(other_values).filter(|other| *other != choice) {
            sets.push(self.quorum_of(phase, other));
        }
        sets
    }

    /// Returns the votes of one quorum that includes this member, with the honest statements that they need.
    fn quorum_of(&mut self, phase: P::Phase, choice: Choice) -> (Signatures, MessageSet) {
        let setting = self.setting;
        let members = setting.byzantine.iter().chain(&setting.honest);
        let mut signatures = BTreeMap::new();
        let mut needed = MessageSet::ZERO;
        for &member in members.take(setting.committee.quorum()) {
            signatures.insert(member, self.vote(member, phase, choice).signature);
            needed |= self.required_statements(member, Meaning::of_vote(phase, choice));
        }
        (Signatures::new(&signatures), needed)
    }

    /// Returns sets of signatures of one statement, each with the honest statements that it needs: the
    /// signatures of every subset of the members, and this member's signature in place of a quorum's.
    fn signature_sets(
        &mut self,
        meaning: Meaning,
        tag: &'static [u8],
        content: &[u8],
    ) -> Vec<(Signatures, MessageSet)> {
        let setting = self.setting;
        let committee = &setting.committee;
        let sign = |member| (member, setting.signer(member).sign(committee, tag, content));
        let all: BTreeMap<MemberIndex, Signature> = committee.indexes().map(sign).collect();
        let repeated = vec![all[&self.me]; committee.quorum()];
        let mut sets = Vec::new();
        for signers in 1..1_u64 << MEMBERS {
            let mut subset = all.clone();
            subset.retain(|member, _| signers & (1 << member.0) != 0);
            let mut needed = MessageSet::ZERO;
            for member in subset.keys() {
                needed |= self.required_statements(*member, meaning);
            }
            sets.push((Signatures::new(&subset), needed));
            if subset.len() == committee.quorum() || signers == 1 << self.me.0 {
                sets.push((Signatures::from_parts(signers, repeated.clone()), MessageSet::ZERO));
            }
        }
        sets
    }

    /// Returns what must have been signed before the adversary may use `member`'s signature of a statement.
    fn required_statements(&mut self, member: MemberIndex, meaning: Meaning) -> MessageSet {
        if self.setting.byzantine.contains(&member) {
            return MessageSet::ZERO;
        }
        only(self.messages.statement_id(member, meaning))
    }

    fn vote(&self, member: MemberIndex, phase: P::Phase, choice: Choice) -> Vote<P::Phase> {
        Vote::new(&self.setting.committee, self.setting.signer(member), phase, choice)
    }

    /// Makes a message available from the moment at which the `needed` statements are signed.
    fn offer(&mut self, content: Content<P>, variant: Variant, needed: MessageSet) {
        if let Some(id) = self.messages.add(self.setting, self.me, content, variant) {
            *self.adversary.unlocked_by.entry(needed).or_default() |= only(id);
        }
    }
}

//! Builds a traitor's messages under PBFT and BPCon. BPCon's ballots are called views here.
//!
//! A proof is offered only when the traitors' keys and the overheard signatures add up to a quorum.

use std::collections::BTreeMap;

use synod_consensus_core::committee::{MemberIndex, Payload, Signatures, Signer};
use synod_consensus_core::views::messages::{
    Carried as _, Choice, Decision, NewView, Phase, View, ViewChange, Vote,
};
use synod_types::Signature;

use super::{ATTACKED_SLOT, Adversary, Conspiracy};
use crate::committee::view_based::{Content, Report, ViewBased};

type SignaturesByMember = BTreeMap<MemberIndex, Signature>;

/// The signed statements that the traitors have overheard.
pub(in crate::scene) struct ViewAdversary<P: ViewBased> {
    /// The signatures of votes, by the tag of their phase and their content.
    votes: BTreeMap<(&'static [u8], Choice), SignaturesByMember>,
    view_changes: BTreeMap<View, BTreeMap<MemberIndex, ViewChange<P::Carried>>>,
}

impl<P: ViewBased> Adversary<P> for ViewAdversary<P> {
    fn overhear(&mut self, message: &P::Message) {
        let [_, first_vote, commit] = P::Phase::ALL;
        match P::statement(message.clone()).or_else(|| P::quorum_content(message.clone())) {
            Some(Content::Vote(vote, _)) => self.remember_vote(&vote),
            Some(Content::Proof(proposal, votes)) => {
                self.remember_quorum(first_vote, proposal.choice, &votes);
            }
            Some(Content::Decision(decision)) => {
                self.remember_quorum(commit, decision.choice, &decision.commits);
            }
            Some(Content::NewView(new_view)) => {
                new_view.pre_prepares.iter().for_each(|vote| self.remember_vote(vote));
            }
            Some(Content::ViewChange(change)) => {
                self.view_changes.entry(change.view()).or_default().insert(change.member, change);
            }
            Some(Content::Attestation(_) | Content::Certificate(_)) | None => {}
        }
    }

    fn messages(&self, conspiracy: &Conspiracy<'_>, to: MemberIndex, receiver: &P) -> Vec<P::Message> {
        let view = receiver.current_view();
        let mut contents = own_votes(conspiracy, view, to);
        for value in &conspiracy.values {
            let proof = self.proof(conspiracy, choice(view, value));
            contents.extend(proof.map(|(proposal, votes)| Content::Proof(proposal, votes)));
            contents.extend(self.decision(conspiracy, view, value).map(Content::Decision));
        }
        if view > View(0) {
            contents.extend(self.view_change_contents(conspiracy, view));
        }
        contents.extend(self.view_change_contents(conspiracy, view.next()));
        contents.into_iter().filter_map(P::message).chain([P::complaint(view)]).collect()
    }
}

impl<P: ViewBased> ViewAdversary<P> {
    pub(in crate::scene) fn boxed() -> Box<dyn Adversary<P>> {
        Box::new(Self { votes: BTreeMap::new(), view_changes: BTreeMap::new() })
    }

    fn remember_vote(&mut self, vote: &Vote<P::Phase>) {
        self.votes.entry((vote.phase.tag(), vote.choice)).or_default().insert(vote.member, vote.signature);
    }

    fn remember_quorum(&mut self, phase: P::Phase, choice: Choice, signatures: &Signatures) {
        for (member, signature) in signatures.iter() {
            self.remember_vote(&Vote { phase, choice, member, signature: *signature });
        }
    }

    /// Returns all signatures of a vote that the traitors have: their own, and those that they have overheard.
    fn signatures(&self, conspiracy: &Conspiracy<'_>, phase: P::Phase, choice: Choice) -> SignaturesByMember {
        let mut signatures = self.votes.get(&(phase.tag(), choice)).cloned().unwrap_or_default();
        for traitor in &conspiracy.traitors {
            signatures
                .insert(traitor.index(), Vote::new(conspiracy.committee, traitor, phase, choice).signature);
        }
        signatures
    }

    /// Returns the choices of `value` for which a quorum may exist, newest first: the choice in `view`, and those
    /// for which a vote in `phase` was overheard.
    fn candidates(&self, phase: P::Phase, view: View, value: &Payload) -> Vec<Choice> {
        let overheard = self
            .votes
            .keys()
            .filter(|(tag, known)| *tag == phase.tag() && *known == choice(known.view, value));
        let mut choices: Vec<Choice> =
            overheard.map(|(_, known)| *known).chain([choice(view, value)]).collect();
        choices.sort_by_key(|known| std::cmp::Reverse(known.view));
        choices.dedup();
        choices
    }

    /// Returns the proposal and the first-round votes that prove a choice, if enough signatures exist.
    fn proof(&self, conspiracy: &Conspiracy<'_>, choice: Choice) -> Option<(Vote<P::Phase>, Signatures)> {
        let [propose, first_vote, _] = P::Phase::ALL;
        let primary = choice.view.primary(conspiracy.committee);
        let signature = *self.signatures(conspiracy, propose, choice).get(&primary)?;
        let mut votes = self.signatures(conspiracy, first_vote, choice);
        let mut needed = conspiracy.committee.quorum();
        if !P::PRIMARY_COLLECTS {
            votes.remove(&primary);
            needed -= 1;
        }
        if votes.len() < needed {
            return None;
        }
        Some((Vote { phase: propose, choice, member: primary, signature }, Signatures::new(&votes)))
    }

    /// Returns a commit certificate for `value`, if enough signatures exist in some view.
    fn decision(&self, conspiracy: &Conspiracy<'_>, view: View, value: &Payload) -> Option<Decision> {
        let [_, _, commit] = P::Phase::ALL;
        for choice in self.candidates(commit, view, value) {
            let commits = self.signatures(conspiracy, commit, choice);
            if commits.len() >= conspiracy.committee.quorum() {
                return Some(Decision { choice, commits: Signatures::new(&commits) });
            }
        }
        None
    }

    /// Returns the newest proof for `value` from before `view`, as a VIEW-CHANGE reports it.
    fn report(&self, conspiracy: &Conspiracy<'_>, view: View, value: &Payload) -> Option<Report<P>> {
        let [_, first_vote, _] = P::Phase::ALL;
        let candidates = self.candidates(first_vote, View(view.0 - 1), value);
        let mut earlier = candidates.into_iter().filter(|choice| choice.view < view);
        let (proposal, votes) = earlier.find_map(|choice| self.proof(conspiracy, choice))?;
        Some(Report::Proven(proposal, votes))
    }

    /// Returns the VIEW-CHANGEs and NEW-VIEWs for `view`: those that hide all votes, and those that favour a value.
    fn view_change_contents(&self, conspiracy: &Conspiracy<'_>, view: View) -> Vec<Content<P>> {
        let mut contents = Vec::new();
        for value in [None].into_iter().chain(conspiracy.values.iter().map(Some)) {
            let report = match value {
                Some(value) => self.report(conspiracy, view, value),
                None => Some(Report::Nothing),
            };
            if let Some(report) = &report {
                contents.extend(
                    view_change(conspiracy, conspiracy.sender, view, report).map(Content::ViewChange),
                );
            }
            if view.primary(conspiracy.committee) == conspiracy.sender.index() {
                contents.extend(self.new_view(conspiracy, view, value, &report.unwrap_or(Report::Nothing)));
            }
        }
        contents
    }

    /// Returns a NEW-VIEW that proposes `value` or nothing, with the quorum of VIEW-CHANGEs that contradicts it
    /// least. The proposal need not follow from them: checking that is the receiver's job.
    fn new_view(
        &self,
        conspiracy: &Conspiracy<'_>,
        view: View,
        value: Option<&Payload>,
        report: &Report<P>,
    ) -> Option<Content<P>> {
        let Conspiracy { committee, sender, .. } = conspiracy;
        let mut by_member = self.view_changes.get(&view).cloned().unwrap_or_default();
        for traitor in &conspiracy.traitors {
            by_member.insert(traitor.index(), view_change(conspiracy, traitor, view, report)?);
        }
        if by_member.len() < committee.quorum() {
            return None;
        }
        let digest = value.map(Payload::digest);
        let mut changes: Vec<_> = by_member.into_values().collect();
        changes.sort_by_key(|change| {
            let contradiction = change.content.proven().filter(|proven| proven.digest != digest).max();
            (contradiction, change.member != sender.index())
        });
        changes.truncate(committee.quorum());
        changes.sort_by_key(|change| change.member);
        let [propose, ..] = P::Phase::ALL;
        let proposal = value.map(|value| Vote::new(committee, sender, propose, choice(view, value)));
        Some(Content::NewView(NewView::new(committee, sender, view, changes, Vec::from_iter(proposal))))
    }
}

/// Returns the sender's proposals and votes for both values, in each phase in which its role lets it speak to `to`.
fn own_votes<P: ViewBased>(conspiracy: &Conspiracy<'_>, view: View, to: MemberIndex) -> Vec<Content<P>> {
    let [propose, first_vote, commit] = P::Phase::ALL;
    let primary = view.primary(conspiracy.committee);
    let phases = if conspiracy.sender.index() == primary {
        vec![propose, commit]
    } else if P::PRIMARY_COLLECTS && to != primary {
        vec![commit]
    } else {
        vec![first_vote, commit]
    };
    let mut votes = Vec::new();
    for phase in phases {
        for value in &conspiracy.values {
            let vote = Vote::new(conspiracy.committee, conspiracy.sender, phase, choice(view, value));
            votes.push(Content::Vote(vote, Some(value.clone())));
        }
    }
    votes
}

fn view_change<P: ViewBased>(
    conspiracy: &Conspiracy<'_>,
    traitor: &Signer,
    view: View,
    report: &Report<P>,
) -> Option<ViewChange<P::Carried>> {
    Some(ViewChange::new(conspiracy.committee, traitor, P::carried(view, report.clone())?))
}

fn choice(view: View, value: &Payload) -> Choice {
    Choice { view, slot: ATTACKED_SLOT, digest: Some(value.digest()) }
}

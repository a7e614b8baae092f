//! A randomised model test in which a simulated operator manages one member. It runs the node's real code for
//! keys, journals and committee changes, without threads or networking.
//!
//! The operator makes backups, restores them (also over the existing files), moves the data directory, loses the journal, rotates keys, leaves and
//! returns, imports archives, and moves to a new network. Steps may be killed between two writes. Peers replay every
//! attestation that the member ever signed, sometimes only after the member has caught up. The model checks
//! these properties:
//!
//! - A node that signs in an epoch remembers every vote that the member has cast in it.
//! - A node that was ready for a change votes after the change.
//! - A running node is ready to rejoin as soon as it has a new journal.
//! - No replay or crash stops a member with an intact journal from voting.
//! - Following the advice of `synod doctor` restores the vote.
//!
//! The limits listed in `rule.rs` are not modelled: every vote is attested, `votes/` is never restored
//! on its own, and a node that cannot know that it was restored keeps running until its peers have responded. The other
//! members are always intact here; [`restored_committees`] explores copies of several members.
mod machine;
mod overwritten;
mod restored_committees;

use std::cell::Cell;
use std::collections::BTreeMap;

use synod_api::types::{NoVote, Remedy};
use synod_consensus_core::Random;
use synod_consensus_core::committee::{Certificate, Committee, EpochRecord, FaultModel, Member};
use synod_types::committee::{CommitteeChange, SignedChange};
use synod_types::{B256, Epoch, Height, PublicKey, SecretKey};

use self::machine::{Backup, CarryOver, Overwrite, Restore};
pub(super) use self::machine::{Machine, attestation};
use crate::driver::error::NodeError;

pub(super) const GENESIS: B256 = B256::repeat_byte(1);
const NAME: &str = "ours";
const STEPS: usize = 40;

thread_local! {
    /// The number of writes that succeed before the simulated crash.
    static WRITES_LEFT: Cell<u64> = const { Cell::new(u64::MAX) };
}

pub(super) fn consume_write_budget() -> Result<(), NodeError> {
    let left = WRITES_LEFT.get().checked_sub(1).ok_or_else(|| NodeError::Memory("killed".to_owned()))?;
    WRITES_LEFT.set(left);
    Ok(())
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Step {
    Start,
    /// The node starts, catches up and votes before any peer has responded to its check for a restored
    /// backup. The responses arrive afterwards.
    StartBeforePeers,
    /// A node with a copied journal starts, and catches up from one member that has no evidence against it. The other
    /// member is down.
    StartBesideOneMember,
    /// The data directory is copied to another file system while the node is stopped.
    Move,
    /// `synod node confirm-move`, which the operator runs only if no backup was restored.
    ConfirmMove,
    Import,
    /// `synod init --state` makes a new network with this member's key.
    NewNetwork(CarryOver),
    Stop,
    /// The node catches up to the chain tip, voting in each epoch on the way.
    Vote,
    BackUp,
    Restore(Restore),
    LoseVotes,
    NextKey,
    /// `synod validator replace` on a test network generates the next key, and a journal if there is none.
    NextKeyWithJournal,
    Replace,
    /// `synod validator rejoin` writes its committee change to a file, without submitting it.
    Rejoin,
    Submit,
    Remove,
    Add,
    /// A committee change that does not affect this member.
    OtherChange,
    Doctor,
}

/// The sequences of steps from which the simulated operator picks at random.
const TASKS: &[&[Step]] = {
    use Step::*;

    use self::Restore::InPlace;
    &[
        &[Start],
        &[Stop],
        &[Vote],
        &[Start, Vote],
        &[BackUp],
        &[Restore(self::Restore::All), Start, Vote],
        &[Restore(self::Restore::All)],
        &[StartBeforePeers],
        &[BackUp, Start, Vote, Restore(self::Restore::All), StartBeforePeers],
        &[BackUp, Start, Vote, Restore(self::Restore::DiskImage), StartBeforePeers],
        &[Restore(self::Restore::DiskImage), Start, Vote],
        &[Restore(self::Restore::DiskImage), Import, Start],
        &[Start, BackUp, Vote, Restore(self::Restore::All), StartBesideOneMember, StartBesideOneMember, Vote],
        &[
            Start,
            BackUp,
            Vote,
            Restore(InPlace(Overwrite::Tar)),
            StartBesideOneMember,
            StartBesideOneMember,
            Vote,
        ],
        &[Start, BackUp, Vote, Restore(InPlace(Overwrite::Cp)), StartBesideOneMember, Vote],
        &[Start, BackUp, Vote, Restore(InPlace(Overwrite::RsyncDelete)), StartBesideOneMember, Vote],
        &[Restore(InPlace(Overwrite::Tar))],
        &[StartBesideOneMember],
        &[Move],
        &[Move, Start, Vote],
        &[Move, StartBesideOneMember, OtherChange, Vote],
        &[Move, StartBesideOneMember, ConfirmMove],
        &[ConfirmMove],
        &[Import, Start],
        &[Restore(self::Restore::All), Import, Start],
        &[NewNetwork(CarryOver::Init), Start],
        &[NewNetwork(CarryOver::InitFromRelease4), Start],
        &[NewNetwork(CarryOver::ByHand), Start],
        &[Restore(self::Restore::WithoutVotes), Start],
        &[Restore(self::Restore::Keys)],
        &[Restore(self::Restore::KeysIntoNewFolder), Start],
        &[LoseVotes, Start],
        &[NextKey],
        &[NextKey, BackUp, Replace, Vote],
        &[Replace],
        &[Rejoin],
        &[Rejoin, BackUp, Submit, Vote],
        &[Submit],
        &[Remove],
        &[Add, Vote],
        &[OtherChange],
        &[Doctor],
        &[LoseVotes, NextKeyWithJournal],
        &[LoseVotes, Rejoin, NewNetwork(CarryOver::ByHand), Start, NextKey, Replace, Vote],
        &[LoseVotes, Rejoin, NewNetwork(CarryOver::ByHand), Start, Rejoin],
    ]
};

enum Failed {
    Node(NodeError),
    Violation(String),
}

impl From<NodeError> for Failed {
    fn from(error: NodeError) -> Self {
        Self::Node(error)
    }
}

fn ensure(holds: bool, otherwise: &str) -> Result<(), Failed> {
    holds.ok_or_else(|| Failed::Violation(otherwise.to_owned()))
}

struct World {
    random: Random,
    machine: Machine,
    backups: Vec<Backup>,
    /// The committee of each epoch. The two other members are always online and form a quorum.
    epochs: Vec<Committee>,
    tip: Height,
    /// The number of votes that the member has cast in each epoch.
    promises: BTreeMap<Epoch, usize>,
    attestations: Vec<Certificate>,
    next_key: Option<PublicKey>,
    /// A committee change that has been written to a file but not submitted.
    file: Option<CommitteeChange>,
    /// True if `votes/` may have been restored from an outdated backup.
    is_restored: bool,
    /// The epoch in which the test requires the node to be able to vote. It is set when the node was ready
    /// for an epoch or has voted in it, and cleared when the node loses data.
    owed: Option<Epoch>,
}

pub(super) fn other_member_keys() -> [SecretKey; 2] {
    [254, 255].map(|seed| SecretKey::from_seed(&[seed; 32]))
}

/// Returns the two fixed members, plus the member under test if `ours` is given.
pub(super) fn members(ours: Option<(PublicKey, u32)>) -> Vec<Member> {
    let others =
        other_member_keys().into_iter().zip(["a", "b"]).map(|(key, name)| Member::new(name, key.public()));
    others.chain(ours.map(|(key, incarnation)| Member { name: NAME.to_owned(), key, incarnation })).collect()
}

pub(super) fn committee(epoch: u64, members: Vec<Member>) -> Committee {
    let ordering = "paxos".to_owned();
    let model = FaultModel::Crash;
    Committee::new(GENESIS, EpochRecord { epoch: Epoch(epoch), ordering, model, base: Height(0), members })
        .unwrap()
}

impl World {
    fn new(seed: u64) -> Self {
        let machine = Machine::new();
        if seed % 2 == 1 {
            machine.mount_key();
        }
        Self {
            random: Random::new(seed),
            epochs: vec![committee(0, members(Some((machine.key().unwrap(), 0))))],
            machine,
            backups: Vec::new(),
            tip: Height(0),
            promises: BTreeMap::new(),
            attestations: Vec::new(),
            next_key: None,
            file: None,
            is_restored: false,
            owed: Some(Epoch(0)),
        }
    }

    fn record(&self) -> &EpochRecord {
        self.epochs.last().unwrap().record()
    }

    fn genesis(&self) -> B256 {
        self.epochs[0].genesis()
    }

    fn member_under_test(&self) -> Option<Member> {
        self.record().members.get(2).cloned()
    }

    fn apply_step(&mut self, step: Step) -> Result<(), Failed> {
        let ours = self.member_under_test();
        match step {
            Step::Start => return self.start(),
            Step::StartBeforePeers => return self.start_before_peers(),
            Step::StartBesideOneMember => return self.start_beside_one_member(),
            Step::Move => {
                WRITES_LEFT.set(u64::MAX);
                self.machine.move_directory();
            }
            Step::ConfirmMove if self.is_restored => {}
            Step::ConfirmMove => {
                self.machine.confirm_move()?;
                if self.machine.is_running() {
                    self.machine.hear_witnesses(&self.epochs[self.machine.reached().0.0 as usize], &[])?;
                    return self.check();
                }
            }
            Step::Import => self.machine.import(&self.epochs, &self.attestations, self.tip)?,
            Step::NewNetwork(how) => return self.move_to_new_network(how),
            Step::Stop => self.machine.stop(),
            Step::Vote => return self.catch_up_and_vote(),
            Step::BackUp => self.backups.push(self.machine.back_up()),
            Step::Restore(how) => {
                let newest = &self.backups[self.backups.len().saturating_sub(2)..];
                let Some(backup) = self.random.pick(newest) else { return Ok(()) };
                self.is_restored = how.has_votes();
                self.owed = None;
                WRITES_LEFT.set(u64::MAX);
                self.machine.restore(backup, how);
            }
            Step::LoseVotes => {
                self.is_restored = false;
                self.owed = None;
                self.machine.lose_votes();
            }
            Step::NextKey => self.next_key = Some(self.machine.next_key()?),
            Step::NextKeyWithJournal => {
                self.next_key = Some(self.machine.next_key_with_journal(self.epochs.last().unwrap())?);
            }
            Step::Replace => {
                let key = self.next_key.take().filter(|key| ours.is_some_and(|ours| ours.key != *key));
                key.into_iter().for_each(|key| self.submit_member_key(key));
            }
            Step::Rejoin => {
                let Some(ours) = ours else { return Ok(()) };
                let Some(incarnation) = self.machine.rejoin(&ours, self.epochs.last().unwrap())? else {
                    return Ok(());
                };
                self.file = Some(self.change(Some((ours.key, incarnation))));
                // A node that lags may not advertise the member's current key yet.
                let is_current = self.machine.is_running() && self.machine.key() == Some(ours.key);
                if is_current && !self.machine.has_copy_for_next_key() {
                    let is_ready = self.machine.offered_incarnation(&ours.key) == Some(incarnation);
                    ensure(is_ready, "the node has a new journal, and is not ready to rejoin")?;
                }
            }
            Step::Submit => self.file.take().into_iter().for_each(|change| self.submit(change)),
            Step::Remove => self.submit(self.change(None)),
            Step::Add => {
                if let Some(key) = self.machine.key()
                    && ours.is_none()
                {
                    self.submit_member_key(key);
                }
            }
            Step::OtherChange => self.submit(self.change(ours.map(|ours| (ours.key, ours.incarnation)))),
            Step::Doctor => return self.follow_doctor_advice(),
        }
        Ok(())
    }

    fn change(&self, ours: Option<(PublicKey, u32)>) -> CommitteeChange {
        CommitteeChange { epoch: self.record().epoch, ordering: "paxos".to_owned(), members: members(ours) }
    }

    /// Submits a committee change that makes `key` a member, as `synod validator add` and `replace` do. The
    /// change uses the incarnation (rejoin count) that the node reports for the key.
    fn submit_member_key(&mut self, key: PublicKey) {
        self.submit(self.change(Some((key, self.machine.offered_incarnation(&key).unwrap_or(0)))));
    }

    fn submit(&mut self, change: CommitteeChange) {
        let mut signed = SignedChange::new(change);
        assert!(other_member_keys().iter().all(|key| signed.approve(self.record(), self.genesis(), key)));
        // A change that was written in an earlier epoch is void.
        let Ok(next) = signed.apply(self.record(), self.genesis(), Height(self.tip.0 + 1)) else { return };
        let is_ready = self.machine.reached().0 == self.record().epoch
            && next
                .members
                .get(2)
                .is_some_and(|ours| self.machine.offered_incarnation(&ours.key) == Some(ours.incarnation));
        self.tip = next.base;
        self.owed = is_ready.then_some(next.epoch);
        self.epochs.push(Committee::new(self.genesis(), next).unwrap());
    }

    fn start(&mut self) -> Result<(), Failed> {
        let are_away = !self.is_restored && self.random.below(3) == 0;
        let shown = if are_away { &[][..] } else { &self.attestations };
        self.machine.start(&self.epochs[self.machine.reached().0.0 as usize], shown)?;
        self.check()
    }

    fn start_before_peers(&mut self) -> Result<(), Failed> {
        WRITES_LEFT.set(u64::MAX);
        self.start_and_fetch()?;
        self.vote();
        if self.is_restored {
            self.owed = None;
        }
        self.replay_attestations()
    }

    fn start_beside_one_member(&mut self) -> Result<(), Failed> {
        if !self.machine.has_unconfirmed_copy() {
            return Ok(());
        }
        self.start_and_fetch()?;
        self.machine.hear_witnesses(self.epochs.last().unwrap(), &other_member_keys()[..1])?;
        self.check()
    }

    /// Starts the node, which fetches all blocks without seeing any of its own signatures.
    fn start_and_fetch(&mut self) -> Result<(), Failed> {
        self.machine.start(&self.epochs[self.machine.reached().0.0 as usize], &[])?;
        while let Some(next) = self.epochs.get(self.machine.reached().0.0 as usize + 1) {
            self.machine.enter_epoch(next)?;
        }
        self.machine.fetch(self.tip);
        Ok(())
    }

    fn move_to_new_network(&mut self, how: CarryOver) -> Result<(), Failed> {
        WRITES_LEFT.set(u64::MAX);
        let genesis = B256::repeat_byte(self.genesis()[0] + 1);
        self.machine.carry_over(genesis, how)?;
        let first = committee(0, members(Some((self.machine.key().unwrap(), 0))));
        self.epochs = vec![Committee::new(genesis, first.record().clone()).unwrap()];
        self.tip = Height(0);
        self.backups.clear();
        self.promises.clear();
        self.attestations.clear();
        self.next_key = None;
        self.file = None;
        self.is_restored = false;
        self.owed = None;
        Ok(())
    }

    fn catch_up_and_vote(&mut self) -> Result<(), Failed> {
        if !self.machine.is_running() {
            return Ok(());
        }
        while let Some(next) = self.epochs.get(self.machine.reached().0.0 as usize + 1) {
            self.machine.enter_epoch(next)?;
            self.check()?;
        }
        self.vote();
        self.replay_attestations()
    }

    fn vote(&mut self) {
        self.tip.0 += 1;
        let committee = self.epochs.last().unwrap();
        if let Some(attestation) = self.machine.vote(committee, self.tip) {
            *self.promises.entry(committee.epoch()).or_default() += 1;
            self.attestations.push(attestation);
            self.owed = Some(committee.epoch());
        }
    }

    /// Simulates the other members, which connect and replay all of the member's attestations.
    fn replay_attestations(&mut self) -> Result<(), Failed> {
        self.machine.receive_certificates(self.epochs.last().unwrap(), &self.attestations)?;
        self.machine.hear_witnesses(self.epochs.last().unwrap(), &other_member_keys())?;
        self.check()
    }

    fn check(&self) -> Result<(), Failed> {
        let epoch = self.machine.reached().0;
        match self.machine.journal_vote_count() {
            Some(remembered) => ensure(
                remembered == self.promises.get(&epoch).copied().unwrap_or(0),
                "the node votes, and has forgotten promises: the chain can fork",
            ),
            None if self.machine.reason_not_voting() == Some(NoVote::Copied) => {
                let offers_vote = self.machine.key().and_then(|key| self.machine.offered_incarnation(&key));
                ensure(
                    offers_vote.is_none() || !self.machine.has_unconfirmed_copy(),
                    "the node waits, but claims to be ready",
                )
            }
            None => ensure(self.owed != Some(epoch), "the node was ready or intact, and does not vote"),
        }
    }

    fn follow_doctor_advice(&mut self) -> Result<(), Failed> {
        self.start()?;
        self.catch_up_and_vote()?;
        self.apply_step(Step::Add)?;
        // A member that has lost its key and its journal gets two pieces of advice.
        for _ in 0..2 {
            self.catch_up_and_vote()?;
            let advice: &[Step] = match self.machine.advice() {
                Some(Remedy::Replace) => &[Step::NextKey, Step::Replace],
                Some(Remedy::Rejoin) => &[Step::Rejoin, Step::Submit],
                Some(Remedy::Wait | Remedy::Confirm) | None => &[],
            };
            advice.iter().try_for_each(|step| self.apply_step(*step))?;
        }
        self.catch_up_and_vote()?;
        ensure(self.machine.journal_vote_count().is_some(), "the doctor's advice did not bring the vote back")
    }
}

/// Runs one random sequence of operator actions, generated from `seed`. The error names the violated property
/// and the actions that led to it.
fn run(seed: u64) -> Result<(), String> {
    let mut world = World::new(seed);
    let mut story = Vec::new();
    let tasks = std::iter::repeat_with(|| *world.random.pick(TASKS).unwrap());
    let steps: Vec<Step> = tasks.flatten().copied().take(STEPS).chain([Step::Doctor]).collect();
    for step in steps {
        let is_killed = step != Step::Doctor && world.random.below(4) == 0;
        WRITES_LEFT.set(if is_killed { world.random.below(5) } else { u64::MAX });
        let outcome = world.apply_step(step);
        let writes_left = WRITES_LEFT.replace(u64::MAX);
        story.push(format!("{step:?}"));
        let problem = match outcome {
            Ok(()) => continue,
            Err(Failed::Node(_)) if writes_left == 0 => {
                story.push("(killed)".to_owned());
                continue;
            }
            Err(Failed::Node(error)) => error.to_string(),
            Err(Failed::Violation(violation)) => violation,
        };
        let replay = format!("SYNOD_OPERATOR_SEED={seed} cargo test -p synod-node --lib operator_actions");
        return Err(format!("{problem}\nafter: {}\nreplay: {replay}", story.join(" ")));
    }
    Ok(())
}

#[test]
fn gen_3_no_sequence_of_operator_actions_lets_a_member_vote_without_its_journal() {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let all = synod_hostile::seed_range(number("SYNOD_OPERATOR_SEEDS").unwrap_or(16));
    for seed in number("SYNOD_OPERATOR_SEED").map_or(all, |seed| seed..seed + 1) {
        run(seed).unwrap_or_else(|failure| panic!("{failure}"));
    }
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn gen_3_the_model_kills_each_mutant() {
    for mutant in [
        "gen-3-key-creates-memory",
        "gen-3-any-key",
        "gen-3-any-epoch",
        "gen-3-no-inquiry",
        "gen-3-fetched-blocks-count",
        "gen-3-import-unjudged",
        "gen-3-any-genesis",
        "gen-3-init-any-journal",
        "gen-3-unused-any-genesis",
        "gen-3-same-binding",
        "gen-3-copy-votes-at-once",
        "gen-3-copy-recorded-early",
        "gen-3-copy-baseline-follows",
        "gen-3-copy-offered",
        "gen-3-marker-ignored",
        "gen-3-marker-any-identity",
    ] {
        let is_found = synod_types::mutant::with(mutant, || (0..200).any(|seed| run(seed).is_err()));
        assert!(is_found, "{mutant} survives");
    }
}

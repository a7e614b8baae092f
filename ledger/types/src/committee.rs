//! Defines committees (validator sets), their quorums, and the signed changes that lead from one committee to
//! the next.
//!
//! An [`EpochRecord`] fixes an epoch's protocol, its members and their incarnations. A quorum of the members
//! ends the epoch by signing a [`CommitteeChange`]. The block that executes the change is the epoch's last
//! block, and commits to the hash of the next record. Anyone who knows the genesis can therefore verify the
//! whole succession of committees.
//!
//! **Quorums** are large enough that any two share an honest member (PBFT-1). With Byzantine faults, q =
//! ⌈(n+f+1)/2⌉ for f = ⌊(n−1)/3⌋, so two quorums share at least f+1 members. This equals 2f+1 only when n =
//! 3f+1; for example, six members need a quorum of four. With crash faults only, a majority is enough.
//!
//! A change is sent as the data of an ordinary native transaction to [`COMMITTEE_ADDRESS`]. Any account can
//! send and pay for it, because only the members' signatures inside it count.

mod escaped;
mod failure;
#[cfg(test)]
mod failure_tests;
mod layout;

use std::collections::BTreeSet;

use alloy_primitives::{Address, B256, address};
use serde::{Deserialize, Serialize};

#[doc(hidden)]
pub use self::{failure::ChangeFailure, layout::Defect};
use crate::codec::{self, DecodeError};
use crate::genesis::{Genesis, Ordering};
use crate::hash::sha256;
use crate::keys::{PublicKey, SecretKey};
use crate::mutant;
use crate::number::{Epoch, Height};
use crate::rules::{Amendment, Terms};
use crate::signature::{self, Signature};

/// The reserved address to which committee changes are sent. Nobody has a key for this address.
pub const COMMITTEE_ADDRESS: Address = address!("0000000000000000000000000053796e6f640001");
/// The maximum number of committee members. A certificate stores its signers in a 64-bit bitmap.
pub const MEMBERS_LIMIT: usize = 64;
/// The maximum encoded size of an epoch record, in bytes.
pub const RECORD_LIMIT: usize = 8 * 1024;
/// The maximum encoded size of a signed committee change, in bytes. Receipts depend on this value.
pub const CHANGE_LIMIT: usize = 16 * 1024;
/// The maximum length of a member's name, in bytes.
pub const NAME_LIMIT: usize = 32;
/// The domain tag of an epoch record's hash.
const RECORD_TAG: &[u8] = b"synod/epoch/v1";
/// The domain tag of a member's signature on a committee change.
const CHANGE_TAG: &[u8] = b"synod/committee-change/v1";

/// A committee member (validator).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// The member's display name.
    pub name: String,
    /// The public key that verifies the member's votes and other messages.
    pub key: PublicKey,
    /// A counter that increases each time the member rejoins after losing its vote journal (GEN-3).
    pub incarnation: u32,
}

impl Member {
    /// Creates a member with incarnation 0, meaning that it has never rejoined.
    pub fn new(name: impl Into<String>, key: PublicKey) -> Self {
        Self { name: name.into(), key, incarnation: 0 }
    }
}

/// The committee and consensus protocol of one epoch. The last block of the previous epoch commits to this
/// record's hash.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EpochRecord {
    /// The epoch's number.
    pub epoch: Epoch,
    /// The name of the epoch's consensus protocol.
    pub ordering: String,
    /// The faults that the protocol tolerates.
    pub model: FaultModel,
    /// The height of the last block before the epoch. The epoch's n-th consensus decision produces the block
    /// at height `base + n`.
    pub base: Height,
    /// The committee's members. A member's index is its position in this list.
    pub members: Vec<Member>,
}

/// The possible behaviour of faulty members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FaultModel {
    /// Faulty members may behave arbitrarily.
    Byzantine,
    /// Faulty members may only crash, and restart with their durable state intact.
    Crash,
}

/// The quorum and the tolerated faults of a committee.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Quorums {
    /// The number of committee members (n).
    pub members: usize,
    /// The maximum number of faulty members that is tolerated (f).
    pub faults: usize,
    /// The number of members that form a quorum (q).
    pub quorum: usize,
}

/// The reason why a committee size is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum QuorumError {
    /// The committee is too small to tolerate even one Byzantine member.
    #[error(
        "tolerating one Byzantine member needs at least 4 members, but the committee has {members}: add {} more",
        4 - members
    )]
    TooFewForLiars {
        /// The number of members.
        members: usize,
    },
    /// There are no members.
    #[error("a committee needs a member")]
    Empty,
    /// The committee has more members than fit into a certificate's signer bitmap.
    #[error("{members} members are more than the {MEMBERS_LIMIT} that a certificate can name")]
    TooMany {
        /// The number of members.
        members: usize,
    },
}

impl FaultModel {
    /// Returns a short text for users that states what this fault model assumes of faulty members. Returns
    /// `None` for the Byzantine model, which assumes nothing.
    pub fn assumption(self) -> Option<&'static str> {
        match self {
            Self::Byzantine => None,
            Self::Crash => Some("members crash but do not lie"),
        }
    }

    /// Returns the minimum committee size that tolerates `faults` faulty members.
    pub fn least_members(self, faults: usize) -> usize {
        match self {
            Self::Byzantine => 3 * faults + 1,
            Self::Crash => 2 * faults + 1,
        }
    }
}

impl Quorums {
    /// Computes the quorum size and fault tolerance of a committee of `members` under `model`.
    ///
    /// # Errors
    /// Fails with a [`QuorumError`] if the committee is too small or too large.
    pub fn new(members: usize, model: FaultModel) -> Result<Self, QuorumError> {
        if members > MEMBERS_LIMIT {
            return Err(QuorumError::TooMany { members });
        }
        match model {
            FaultModel::Byzantine if members < 4 => Err(QuorumError::TooFewForLiars { members }),
            FaultModel::Byzantine => {
                let faults = (members - 1) / 3;
                let quorum = if mutant!("pbft-1-quorum-2f+1") {
                    2 * faults + 1
                } else {
                    (members + faults + 1).div_ceil(2)
                };
                Ok(Self { members, faults, quorum })
            }
            FaultModel::Crash if members == 0 => Err(QuorumError::Empty),
            FaultModel::Crash => Ok(Self { members, faults: (members - 1) / 2, quorum: members / 2 + 1 }),
        }
    }
}

/// The reason why an epoch's list of committee members is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// There are too few or too many members.
    #[error(transparent)]
    Quorum(#[from] QuorumError),
    /// Two members have the same key, so one voter would have two votes.
    #[error("members {first} and {second} have one key")]
    SameKey {
        /// The index of the first member with the duplicated key.
        first: usize,
        /// The index of the second member with the duplicated key.
        second: usize,
    },
    /// A member has a weak key: anyone could make signatures that verify (CRY-2).
    #[error("member {0} has a key that is not fit for signing")]
    WeakKey(usize),
    /// A member's name is empty, too long, or already taken.
    #[error("member {0} has another member's name, or one that is empty or longer than {NAME_LIMIT} bytes")]
    Name(usize),
}

impl EpochRecord {
    /// Returns the initial committee and consensus protocol that the genesis defines, or `None` under proof
    /// of work.
    pub fn first(genesis: &Genesis) -> Option<Self> {
        Some(Self {
            epoch: Epoch(0),
            ordering: genesis.ordering.name().to_owned(),
            model: fault_model(genesis.ordering)?,
            base: Height(0),
            members: genesis.members.iter().map(|member| Member::new(&member.name, member.key)).collect(),
        })
    }

    /// Returns the record's hash, which the previous epoch's last block commits to.
    pub fn hash(&self) -> B256 {
        sha256(&[RECORD_TAG, &self.to_bytes()])
    }

    /// Returns the record's canonical encoding.
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Decodes a record from its canonical encoding, which is limited to [`RECORD_LIMIT`] bytes.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode::<Self, RECORD_LIMIT>(bytes)
    }

    /// Validates the number, keys and names of the members, and returns the committee's quorum sizes.
    pub fn check(&self) -> Result<Quorums, RecordError> {
        let quorums = Quorums::new(self.members.len(), self.model)?;
        let mut names = BTreeSet::new();
        for (second, member) in self.members.iter().enumerate() {
            if let Some(first) = self.members[..second].iter().position(|other| other.key == member.key) {
                return Err(RecordError::SameKey { first, second });
            }
            if !member.key.may_own_account() {
                return Err(RecordError::WeakKey(second));
            }
            if !(1..=NAME_LIMIT).contains(&member.name.len()) || !names.insert(&member.name) {
                return Err(RecordError::Name(second));
            }
        }
        Ok(quorums)
    }

    /// Returns the index of the member with this key, if any.
    pub fn find(&self, key: &PublicKey) -> Option<usize> {
        self.members.iter().position(|member| member.key == *key)
    }
}

/// Returns the fault model of a consensus protocol, or `None` for proof of work.
pub fn fault_model(ordering: Ordering) -> Option<FaultModel> {
    match ordering {
        Ordering::Pow => None,
        Ordering::Pbft | Ordering::Bpcon => Some(FaultModel::Byzantine),
        Ordering::Paxos | Ordering::Zab | Ordering::FastPaxos | Ordering::EPaxos => Some(FaultModel::Crash),
    }
}

/// Returns the default number of nodes for a protocol, which is the fewest that tolerate one fault. Fast
/// Paxos gets one more, so that its fast path still works with one node down.
pub fn usual_members(ordering: Ordering) -> usize {
    match ordering {
        Ordering::FastPaxos => 4,
        _ => fault_model(ordering).map_or(4, |model| model.least_members(1)),
    }
}

/// Returns the message that a committee member signs: `tag ‖ genesis ‖ epoch ‖ content` (CRY-4).
pub fn statement_bytes(tag: &[u8], genesis: B256, epoch: Epoch, content: &[u8]) -> Vec<u8> {
    [tag, genesis.as_slice(), &epoch.0.to_be_bytes(), content].concat()
}

/// A proposal to end the current epoch, and start the next epoch with the given members, protocol and rules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CommitteeChange {
    /// The epoch that this change ends. The change is valid only during that epoch.
    pub epoch: Epoch,
    /// The name of the next epoch's consensus protocol, followed by any rule amendments (see [`Terms`]).
    pub ordering: String,
    /// The next epoch's members.
    pub members: Vec<Member>,
}

/// A member's signature on a committee change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Approval {
    /// The member's index in the current committee.
    pub member: u8,
    /// The member's signature over a domain tag, the genesis hash, the epoch number and the encoded committee
    /// change.
    pub signature: Signature,
}

/// A committee change, together with the members' signatures that approve it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignedChange {
    /// The proposed committee change.
    pub change: CommitteeChange,
    /// The signatures collected so far, sorted by member index.
    pub approvals: Vec<Approval>,
}

/// The reason why a committee change is invalid. The messages are for users. Receipts store separate, frozen
/// texts.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// The transaction's data cannot be decoded as a signed committee change.
    #[error("it is no change of the committee: {0}")]
    Decode(#[from] DecodeError),
    /// The change was signed for a different epoch, for example because another change has already ended that
    /// epoch.
    #[error("it ends epoch {theirs}, and this is epoch {ours}: sign it anew")]
    OtherEpoch {
        /// The epoch that the change was signed for.
        theirs: Epoch,
        /// The chain's current epoch.
        ours: Epoch,
    },
    /// The change names an unknown consensus protocol, or a protocol without a committee.
    #[error("no committee orders by {0:?}")]
    Ordering(String),
    /// The proposed members do not form a valid committee.
    #[error("the next committee: {0}")]
    Record(#[from] RecordError),
    /// The change would lower the incarnation (rejoin counter) of the member with this index. The member has
    /// lost the record of its votes under the older number, so it must not use that number again.
    #[error("member {0} would go back to an older incarnation")]
    OlderIncarnation(usize),
    /// The signature at this position in the list of approvals is not sorted by member index, is a duplicate,
    /// or names no committee member.
    #[error("approval {0} is out of order, or of nobody in the committee")]
    Approval(usize),
    /// Fewer members than a quorum have approved the change.
    #[error("{approvals} members approve it, where {needed} are needed")]
    TooFew {
        /// The number of approvals.
        approvals: usize,
        /// The number of approvals required for a quorum.
        needed: usize,
    },
    /// The signature of the member with the given index is invalid.
    #[error("the signature of member {0} is wrong")]
    BadSignature(u8),
    /// A quorum signed the change, but its amendments to the chain rules are not allowed on this network.
    #[error("the rules cannot be amended in this way")]
    Amendments,
}

impl CommitteeChange {
    /// Returns the message that members sign to approve this change.
    fn signed_bytes(&self, genesis: B256) -> Vec<u8> {
        statement_bytes(CHANGE_TAG, genesis, self.epoch, &codec::encode(self))
    }

    /// Parses the consensus protocol and the rule amendments that this change proposes. Returns `None` if
    /// this release does not recognise the protocol or one of the rules.
    pub fn terms(&self) -> Option<Terms> {
        Terms::parse(&self.ordering).filter(|terms| Ordering::from_name(&terms.ordering).is_some())
    }

    /// Returns the change's rule amendments, or an empty list if this release cannot parse them all.
    pub fn amendments(&self) -> Vec<Amendment> {
        self.terms().map_or_default(|terms| terms.amendments)
    }

    /// Returns the epoch record that results if the block at height `base` executes this change, without
    /// validating the change.
    ///
    /// # Errors
    /// Fails with [`ChangeError::Ordering`] if the protocol or an amendment is unknown.
    pub fn record(&self, base: Height) -> Result<EpochRecord, ChangeError> {
        let unknown = || ChangeError::Ordering(self.ordering.clone());
        let ordering = self.terms().ok_or_else(unknown)?.ordering;
        Ok(EpochRecord {
            epoch: Epoch(self.epoch.0.saturating_add(1)),
            model: Ordering::from_name(&ordering).and_then(fault_model).ok_or_else(unknown)?,
            ordering,
            base,
            members: self.members.clone(),
        })
    }

    /// Validates the change against the `current` epoch, and returns the record of the epoch that would start
    /// after height `base`. The approvals are not checked.
    pub fn follow(&self, current: &EpochRecord, base: Height) -> Result<EpochRecord, ChangeError> {
        if self.epoch != current.epoch {
            return Err(ChangeError::OtherEpoch { theirs: self.epoch, ours: current.epoch });
        }
        let next = self.record(base)?;
        next.check()?;
        for (index, member) in next.members.iter().enumerate() {
            let before = current.find(&member.key).map_or(0, |at| current.members[at].incarnation);
            if member.incarnation < before {
                return Err(ChangeError::OlderIncarnation(index));
            }
        }
        Ok(next)
    }
}

impl SignedChange {
    /// Wraps a committee change that has no approvals yet.
    pub fn new(change: CommitteeChange) -> Self {
        Self { change, approvals: Vec::new() }
    }

    /// Adds an approval signed with `key`. Returns false if the key does not belong to a member of `current`.
    pub fn approve(&mut self, current: &EpochRecord, genesis: B256, key: &SecretKey) -> bool {
        let index = current.find(&key.public()).and_then(|index| u8::try_from(index).ok());
        let Some(member) = index else { return false };
        if let Err(place) = self.approvals.binary_search_by_key(&member, |approval| approval.member) {
            let signature = key.sign(&self.change.signed_bytes(genesis));
            self.approvals.insert(place, Approval { member, signature });
        }
        true
    }

    /// Checks that each approval is valid and by a member of `current`. It does not require a quorum.
    pub fn check_approvals(&self, current: &EpochRecord, genesis: B256) -> Result<(), ChangeError> {
        let signed = self.change.signed_bytes(genesis);
        let mut least = 0;
        for (index, approval) in self.approvals.iter().enumerate() {
            let place = usize::from(approval.member);
            if place < least {
                return Err(ChangeError::Approval(index));
            }
            let member = current.members.get(place).ok_or(ChangeError::Approval(index))?;
            if !signature::verify(&member.key, &signed, &approval.signature) {
                return Err(ChangeError::BadSignature(approval.member));
            }
            least = place + 1;
        }
        Ok(())
    }

    /// Fully validates the committee change, including its approval by a quorum of the `current` committee.
    /// Returns the record of the epoch that starts after height `base`. The approvals are counted before any
    /// signature is verified.
    ///
    /// The error is stored in a receipt, so all releases must report the same error for an invalid change.
    /// Otherwise anyone could fork a network of mixed releases by sending an unsigned change. The first
    /// release knows neither rule amendments nor the newer consensus protocols, and rejects both with
    /// `ChangeError::Ordering`. An invalid change that uses either feature therefore fails with that error
    /// here too.
    pub fn apply(
        &self,
        current: &EpochRecord,
        genesis: B256,
        base: Height,
    ) -> Result<EpochRecord, ChangeError> {
        let ordering = &self.change.ordering;
        let is_newer = self.change.epoch == current.epoch
            && *ordering != current.ordering
            && !Ordering::is_of_first_release(ordering);
        self.validate(current, genesis, base)
            .map_err(|error| if is_newer { ChangeError::Ordering(ordering.clone()) } else { error })
    }

    /// Detects a quorum-approved change that names a consensus protocol or chain rule unknown to this
    /// release, and returns the text that names it. The node cannot execute a block with such a change, and
    /// must stop before that block.
    pub fn unknown_ordering(&self, current: &EpochRecord, genesis: B256) -> Option<&str> {
        let is_unknown = self.change.terms().is_none();
        let quorum = current.check().ok()?.quorum;
        let is_chosen = is_unknown
            && self.change.epoch == current.epoch
            && self.approvals.len() >= quorum
            && self.check_approvals(current, genesis).is_ok();
        is_chosen.then_some(self.change.ordering.as_str())
    }

    fn validate(
        &self,
        current: &EpochRecord,
        genesis: B256,
        base: Height,
    ) -> Result<EpochRecord, ChangeError> {
        let next = self.change.follow(current, base)?;
        let needed = if mutant!("gen-7-one-approval") { 1 } else { current.check()?.quorum };
        let approvals = self.approvals.len();
        if approvals < needed {
            return Err(ChangeError::TooFew { approvals, needed });
        }
        self.check_approvals(current, genesis)?;
        Ok(next)
    }

    /// Returns the signed change's canonical encoding, which is sent as a transaction's data.
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Decodes a signed change from its canonical encoding, which is limited to [`CHANGE_LIMIT`] bytes.
    ///
    /// # Errors
    /// Fails with [`ChangeError::Decode`] if the bytes are invalid.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, ChangeError> {
        Ok(codec::decode::<Self, CHANGE_LIMIT>(bytes)?)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    const GENESIS: B256 = B256::repeat_byte(3);

    fn key(index: u8) -> SecretKey {
        SecretKey::from_seed(&[index + 1; 32])
    }

    fn members(range: std::ops::Range<u8>) -> Vec<Member> {
        range.map(|index| Member::new(format!("m{index}"), key(index).public())).collect()
    }

    fn record() -> EpochRecord {
        EpochRecord {
            epoch: Epoch(2),
            ordering: "pbft".to_owned(),
            model: FaultModel::Byzantine,
            base: Height(10),
            members: members(0..4),
        }
    }

    fn change() -> CommitteeChange {
        CommitteeChange { epoch: Epoch(2), ordering: "pbft".to_owned(), members: members(0..5) }
    }

    fn signed(change: CommitteeChange, by: &[u8]) -> SignedChange {
        let mut signed = SignedChange::new(change);
        for index in by {
            assert!(signed.approve(&record(), GENESIS, &key(*index)));
        }
        signed
    }

    fn verdict(signed: &SignedChange) -> Result<EpochRecord, ChangeError> {
        signed.apply(&record(), GENESIS, Height(17))
    }

    #[test]
    fn a_change_approved_by_a_quorum_yields_the_next_committee() {
        let signed = signed(change(), &[3, 0, 1, 0]);
        let next = verdict(&signed).unwrap();
        assert_eq!((next.epoch, next.base, next.members.len()), (Epoch(3), Height(17), 5));
        assert_eq!(SignedChange::from_bytes(&signed.to_bytes()).unwrap(), signed);
        assert_eq!(EpochRecord::from_bytes(&next.to_bytes()).unwrap(), next);
        assert!(!SignedChange::new(change()).approve(&record(), GENESIS, &key(4)), "no member yet");
    }

    #[test]
    fn a_change_without_a_quorum_of_valid_approvals_is_rejected() {
        let good = signed(change(), &[0, 1, 2]);
        let few = signed(change(), &[0, 2]);
        assert_eq!(verdict(&few), Err(ChangeError::TooFew { approvals: 2, needed: 3 }));
        assert_eq!(good.apply(&record(), B256::ZERO, Height(1)), Err(ChangeError::BadSignature(0)));
        let mut twice = good.clone();
        twice.approvals[1] = twice.approvals[0];
        assert_eq!(verdict(&twice), Err(ChangeError::Approval(1)));
        let mut nobody = good.clone();
        nobody.approvals[2].member = 4;
        assert_eq!(verdict(&nobody), Err(ChangeError::Approval(2)));
        let mut other = good.clone();
        other.change.members[4].name = "x".to_owned();
        assert_eq!(verdict(&other), Err(ChangeError::BadSignature(0)));
        let mut later = record();
        later.epoch = Epoch(3);
        assert_eq!(
            good.apply(&later, GENESIS, Height(1)),
            Err(ChangeError::OtherEpoch { theirs: Epoch(2), ours: Epoch(3) })
        );
    }

    #[test]
    fn a_change_that_would_yield_an_invalid_committee_is_rejected() {
        let following = |spoil: &dyn Fn(&mut CommitteeChange)| {
            let mut change = change();
            spoil(&mut change);
            change.follow(&record(), Height(1))
        };
        assert!(following(&|_| {}).is_ok());
        assert_matches!(
            following(&|change| change.members.truncate(3)),
            Err(ChangeError::Record(RecordError::Quorum(_)))
        );
        assert_matches!(
            following(&|change| change.members[4].key = key(0).public()),
            Err(ChangeError::Record(RecordError::SameKey { first: 0, second: 4 }))
        );
        assert_matches!(
            following(&|change| change.members[4].name = "m1".to_owned()),
            Err(ChangeError::Record(RecordError::Name(4)))
        );
        for ordering in ["pow", "", "raft"] {
            let refused = following(&|change| change.ordering = ordering.to_owned());
            assert_eq!(refused, Err(ChangeError::Ordering(ordering.to_owned())));
        }
        let mut reborn = record();
        reborn.members[1].incarnation = 2;
        assert_eq!(change().follow(&reborn, Height(1)), Err(ChangeError::OlderIncarnation(1)));
    }

    /// Checks that old and new releases report the same error for an invalid switch to a consensus protocol
    /// that only the new release supports.
    #[test]
    fn an_invalid_change_to_a_newer_ordering_fails_as_in_releases_that_lack_it() {
        let newer = |members| CommitteeChange { ordering: "fast-paxos".to_owned(), members, ..change() };
        assert_eq!(verdict(&signed(newer(members(0..4)), &[0, 1, 2])).unwrap().model, FaultModel::Crash);
        let reason = ChangeError::Ordering("fast-paxos".to_owned());
        assert_eq!(verdict(&signed(newer(members(0..4)), &[0, 1])), Err(reason.clone()));
        assert_eq!(verdict(&signed(newer(Vec::new()), &[0, 1, 2])), Err(reason));
        let elsewhere = CommitteeChange { epoch: Epoch(7), ..newer(members(0..4)) };
        let epochs = ChangeError::OtherEpoch { theirs: Epoch(7), ours: Epoch(2) };
        assert_eq!(verdict(&signed(elsewhere, &[0, 1, 2])), Err(epochs));
    }

    #[test]
    fn an_unknown_ordering_is_chosen_only_by_a_quorum() {
        let change = |ordering: &str| CommitteeChange { ordering: ordering.to_owned(), ..change() };
        let chosen = |change, by: &[u8]| {
            let change = signed(change, by);
            change.unknown_ordering(&record(), GENESIS).map(ToOwned::to_owned)
        };
        assert_eq!(chosen(change("raft"), &[0, 1, 3]), Some("raft".to_owned()));
        assert_eq!(chosen(change("raft"), &[0, 1]), None);
        assert_eq!(chosen(change("zab"), &[0, 1, 3]), None);
        assert_eq!(chosen(change("zab; closed=true"), &[0, 1, 3]), None);
        assert_eq!(chosen(change("zab; colour=red"), &[0, 1, 3]), Some("zab; colour=red".to_owned()));
        assert_eq!(chosen(CommitteeChange { epoch: Epoch(3), ..change("raft") }, &[0, 1, 3]), None);
        let mut forged = signed(change("raft"), &[0, 1, 3]);
        forged.change.ordering = "chain".to_owned();
        assert_eq!(forged.unknown_ordering(&record(), GENESIS), None);
    }

    #[test]
    fn golden_bytes_of_a_change() {
        let bytes = signed(change(), &[0, 1, 2]).to_bytes();
        assert_eq!(
            (bytes.len(), sha256(&[&bytes]).to_string().as_str()),
            (461, "0xd80d699620711773609e6fad34e0e85ff6f87f8a455dcf8571a76644fd68cb34")
        );
    }
}

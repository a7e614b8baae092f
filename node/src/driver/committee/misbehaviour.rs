//! The places where a Byzantine test member departs from an honest one. [`crate::liar`] supplies the functions, so that
//! the driver does not depend on it.

use std::io;
use std::thread::JoinHandle;

use synod_consensus_core::agreement::Agreement;

use super::catch_up::queries::SyncResponse;
use super::execution::SelectionFilter;
use super::seat::vote_journal::VoteJournal;
use super::wire::outlet::CommitteeOutlet;
use crate::attack::Attack;
use crate::driver::ordering::OrderingThread;

pub(crate) type CommitteeOrdering = OrderingThread<Agreement, VoteJournal, CommitteeOutlet>;

#[derive(Clone, Copy)]
pub(crate) struct Misbehaviour {
    pub(crate) attack: Attack,
    /// Starts the consensus thread, with an outlet that falsifies its messages.
    pub(crate) spawn_ordering: fn(CommitteeOrdering, Attack) -> io::Result<JoinHandle<()>>,
    /// Returns the filter for the member's proposed transactions, if the attack has one.
    pub(crate) selection_filter: fn(Attack) -> Option<SelectionFilter>,
    pub(crate) falsify_sync_response: fn(SyncResponse) -> SyncResponse,
}

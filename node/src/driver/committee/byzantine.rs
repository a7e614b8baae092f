//! Passes the effects of a Byzantine test member through [`crate::test_network::byzantine`]. An honest node runs none
//! of this code.

use std::io;
use std::thread::JoinHandle;

use synod_consensus_core::Effect;
use synod_consensus_core::agreement::Agreement;

use super::seat::vote_journal::VoteJournal;
use super::wire::outlet::CommitteeOutlet;
use crate::driver::ordering::{OrderingThread, Outlet};
use crate::test_network::byzantine::{ByzantineMember, Interceptor};

/// Starts the consensus thread, with an outlet that falsifies its messages.
///
/// # Errors
/// Fails if the thread cannot be spawned.
pub(in crate::driver) fn spawn_ordering(
    member: ByzantineMember,
    ordering: OrderingThread<Agreement, VoteJournal, CommitteeOutlet>,
) -> io::Result<JoinHandle<()>> {
    let OrderingThread { replica, journal, outlet, inbox, clock, status, stop, successor } = ordering;
    let writer = outlet.writer.clone();
    let interceptor = Interceptor::new(member, move |to, message| writer.send(to, message));
    let outlet = ByzantineOutlet { honest: outlet, interceptor };
    OrderingThread { replica, journal, outlet, inbox, clock, status, stop, successor }.spawn()
}

struct ByzantineOutlet {
    honest: CommitteeOutlet,
    interceptor: Interceptor,
}

impl Outlet<Agreement> for ByzantineOutlet {
    fn carry_out(&mut self, effect: Effect<Agreement>) -> Result<(), Box<Effect<Agreement>>> {
        let epoch = self.honest.writer.shared_epoch.current();
        match self.interceptor.intercept(&epoch.config, effect) {
            Some(effect) => self.honest.carry_out(effect),
            None => Ok(()),
        }
    }
}

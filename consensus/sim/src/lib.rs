//! The simulator: runs whole networks of replicas in one thread and in virtual time, under many kinds of
//! faults. TigerBeetle's VOPR and FoundationDB's simulation are its models.
//!
//! A seed draws a subset of the faults and their rates, and determines everything else that is random. In the
//! first phase of a run, any of them may happen. Then the faults end, and the network must make progress
//! (A6). An observer checks the rules at every step. A run that breaks one comes with the command that
//! repeats it, and can be shortened. `docs/rules.md` lists the rules and the faults.
//!
//! - [`scheduler`], [`network`], [`journal`], [`ledger`]: simulated time, network and disk.
//! - [`swarm`]: the faults of a run. [`trace`]: a run's events, as a hash. [`report`]: the results.
//!   [`Options::fitted`]: the options that cannot apply.
//! - [`committee`]: networks with a committee. [`pow`]: networks under proof of work.
//! - [`scene`]: short schedules, told message by message. [`words`]: the description of each message.
//! - [`range`]: runs many seeds. [`mod@shrink`]: shortens a run. `mutants`: the table of deliberate bugs.
//!
//! For teaching only. No node runs these:
//! - [`register`]: consensus between processes that share memory, up to the step to Paxos.
//! - [`generals`]: the Byzantine generals. [`synchronous`]: agreement with a bound on message delays.
//! - [`choices`]: lets their tests try every lie and every delay.
//!
//! The simulator itself has no threads and no clock. The caller may run several ranges at once, and continue
//! one from its report.

pub mod choices;
pub mod committee;
mod fitting;
pub mod generals;
pub mod journal;
pub mod ledger;
#[cfg(feature = "mutants")]
pub mod mutants;
pub mod network;
pub mod pow;
pub mod range;
pub mod register;
pub mod report;
pub mod scene;
pub mod scheduler;
pub mod shrink;
pub mod swarm;
pub mod synchronous;
pub mod trace;
pub mod words;

pub use ledger::{Complaint, DiskState, Ledger, ModelLedger, SyncError, Template};
pub use range::run_range;
pub use report::{Options, RangeReport, Report, Subject, Timing, Violation};
pub use shrink::shrink;
pub use swarm::{Fault, Swarm};

use std::cell::RefCell;
use std::rc::Rc;

/// Runs one seed on the model ledger.
pub fn run(options: &Options) -> Report {
    if options.subject != Subject::Pow {
        return committee::run(options);
    }
    let archive: ledger::SharedArchive = Rc::new(RefCell::default());
    let open = |_| ModelLedger::new(pow::genesis(), Rc::clone(&archive));
    let setting = pow::Setting { parameters: pow::parameters(), genesis: pow::genesis(), open: &open };
    pow::run(options, &setting)
}

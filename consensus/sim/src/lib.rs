//! A deterministic simulator that runs whole networks of replicas in one thread and in virtual time, under
//! many kinds of faults. It follows the design of TigerBeetle's VOPR and FoundationDB's simulation.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! A seed selects a subset of the faults and their rates, and determines everything else that is random. In
//! the first phase of a run, any of those faults may occur. Then the faults end, and the network must make
//! progress (A6). An observer checks the invariants at every step. A failing run reports the command that
//! reproduces it, and can be shrunk. `docs/internals/rules.md` lists the invariants and the faults.
//!
//! - [`scheduler`], [`network`], [`journal`], [`ledger`]: simulated time, network and disk.
//! - [`swarm`]: the faults of a run.
//! - [`trace`]: a run's events, and their hash.
//! - [`report`]: options and results. [`Options::fitted`] adjusts options that cannot be applied.
//! - [`committee`], [`pow`]: networks with a committee, and networks under proof of work.
//! - [`scene`]: short scripted scenarios, shown message by message.
//! - [`words`]: a readable description of each message.
//! - [`range`]: runs many seeds.
//! - [`mod@shrink`]: minimises a failing run.
//! - `mutants`: the table of deliberate bugs.
//!
//! These modules are only for teaching, and no node runs them:
//! - [`register`]: consensus between processes that share memory, leading up to Paxos.
//! - [`generals`]: the Byzantine generals problem.
//! - [`synchronous`]: agreement with a known bound on message delays.
//! - [`choices`]: lets the tests of these modules enumerate every Byzantine behaviour and every delay.
//!
//! The simulator itself uses no threads and no clock. The caller may run several seed ranges in parallel, and
//! resume a range from its report.
//!
//! A run is flagged as too short to be meaningful unless it has enough blocks and a reorganisation or, under
//! a committee, a leader change.

mod adjust_options;
pub mod choices;
pub mod committee;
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

/// True if this build contains the mutants (deliberate bugs). A shipped build never does.
pub const HAS_MUTANTS: bool = cfg!(feature = "mutants");

/// Runs the simulation for one seed, using the model ledger.
pub fn run(options: &Options) -> Report {
    if options.subject != Subject::Pow {
        return committee::run(options);
    }
    let archive: ledger::SharedArchive = Rc::new(RefCell::default());
    let open = |_| ModelLedger::new(pow::genesis(), Rc::clone(&archive));
    let setting = pow::Setting { parameters: pow::parameters(), genesis: pow::genesis(), open: &open };
    pow::run(options, &setting)
}

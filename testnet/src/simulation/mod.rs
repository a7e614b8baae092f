//! Runs whole nodes in the simulator, in virtual time: the real ledger and the real logs on simulated disks,
//! under each consensus protocol.
//!
//! The network, its faults and its observer come from [`synod_sim`]; only block storage differs.
//! Clients sign real transfers, the real mempool holds them, the real ledger executes them, and the real
//! block log writes them to a simulated disk. A power cut can lose, tear or reorder unsynced writes. These
//! runs therefore check conservation of money (A4), equal states (A12), durability (A5) and recovery (A14) on
//! the production code.
//!
//! - [`disk`]: one node's storage, its faults, and the checks that durable data survives them.
//! - [`ledger`]: one node's ledger and mempool.
//! - [`committee`]: a member's node, with its vote journal.
//! - [`reference_ledger`]: a naive reference ledger that checks the real one.
//! - [`clients`]: clients that sign and submit transfers.
//! - [`amendments`]: an operator who changes the chain rules during the run.
//!
//! With the simulator's own model of the ledger, a run takes milliseconds, so millions of seeds can be
//! tested. These slower runs never change the committee's members, and leave out sled and the repair of a log
//! from peers. `ledger/src/drills.rs` detects the four mutants that they therefore miss.

mod amendments;
mod clients;
mod committee;
mod disk;
mod ledger;
#[cfg(feature = "mutants")]
pub mod mutants;
mod reference_ledger;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::rc::Rc;

use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::epaxos::EPaxos;
use synod_consensus_core::fast_paxos::FastPaxos;
use synod_consensus_core::paxos::Paxos;
use synod_consensus_core::pbft::Pbft;
use synod_consensus_core::zab::Zab;
use synod_ledger::execution::{Rules, genesis_block};
use synod_ledger::testing;
use synod_sim::committee::run_on;
use synod_sim::pow::{self, EPOCH_MS, Setting, parameters};
use synod_sim::{Options, Report, Subject};
use synod_types::{Genesis, UnixMillis};

use self::clients::Clients;
use self::committee::RealChain;
use self::ledger::NodeLedger;
use self::reference_ledger::Books;

/// The data that all nodes of one simulation share: the genesis, the chain rules, the reference ledger and
/// the simulated clients.
struct Common {
    genesis: Genesis,
    rules: Rules,
    books: RefCell<Books>,
    clients: RefCell<Clients>,
}

impl Common {
    fn new(genesis: Genesis) -> Rc<Self> {
        Rc::new(Self {
            rules: Rules::from(&genesis),
            books: RefCell::new(Books::new(&genesis)),
            clients: RefCell::default(),
            genesis,
        })
    }
}

/// Runs the simulation for one seed, with the real ledger and logs in every node.
pub fn run(options: &Options) -> Report {
    match options.subject {
        Subject::Pow => run_miners(options),
        Subject::Pbft => run_on::<RealChain<Pbft>>(options),
        Subject::Paxos => run_on::<RealChain<Paxos>>(options),
        Subject::Zab => run_on::<RealChain<Zab>>(options),
        Subject::FastPaxos => run_on::<RealChain<FastPaxos>>(options),
        Subject::Bpcon => run_on::<RealChain<Bpcon>>(options),
        Subject::EPaxos => run_on::<RealChain<EPaxos>>(options),
        // Changes of members and protocols are simulated only with the model ledger.
        Subject::Switching => synod_sim::run(options),
    }
}

fn run_miners(options: &Options) -> Report {
    let common = Common::new(genesis());
    let header = genesis_block(&common.genesis).header;
    let open = |seed| NodeLedger::new(Rc::clone(&common), seed);
    pow::run(options, &Setting { parameters: parameters(), genesis: header, open: &open })
}

/// Returns the simulation's genesis, which has ten funded accounts and small blocks.
fn genesis() -> Genesis {
    let mut genesis =
        Genesis { time: UnixMillis(EPOCH_MS), pow: parameters(), salt: [5; 32].into(), ..testing::genesis() };
    genesis.limits.block_transactions = 16;
    genesis
}

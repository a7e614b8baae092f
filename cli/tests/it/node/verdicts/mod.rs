//! Checks on real nodes that the health signals tell the truth under each fault.
//!
//! A row of the table is a fault, and the state in which it leaves the chain. The columns are the verdicts of `/ready`,
//! `to-stop`, `synod doctor` and the alerts, at a node in each [`Role`]. Payments are the oracle: a payment through a node
//! judges its `/ready`, and a payment after stopping a member judges that member's `to-stop`.

mod alerts;
mod expected;
mod payments;

use synod_test_features::wait::poll;

use self::expected::{Chain, Role, Verdicts};
use self::payments::{Load, Payer};
use crate::support::consortium::{Consortium, FUNDED_ACCOUNTS};

/// Defines one test for each row.
macro_rules! rows {
    (long: $is_long:tt; $($name:ident: $ordering:literal, $faulty:literal of $members:literal $fault:ident, $traffic:ident => $chain:ident;)*) => {$(
        #[test]
        #[cfg_attr($is_long, ignore = "long: .ci/long runs it")]
        fn $name() {
            assert_health_signals(&Row {
                ordering: $ordering,
                members: $members,
                faulty: $faulty,
                fault: Fault::$fault,
                traffic: Traffic::$traffic,
                chain: Chain::$chain,
            });
        }
    )*};
}

rows! {
    long: false;
    one_crashed_while_idle_reports_no_spare_member:         "pbft",  1 of 4 Crashed, Quiet => AtQuorum;
    too_many_crashed_under_load_reports_a_halt:             "pbft",  2 of 4 Crashed, Busy  => Halted;
}

rows! {
    long: true;
    one_crashed_under_load_reports_no_spare_member:         "pbft",  1 of 4 Crashed, Busy  => AtQuorum;
    too_many_crashed_while_idle_reports_a_halt:             "pbft",  2 of 4 Crashed, Quiet => Halted;
    one_of_five_crashed_reports_degraded:                   "paxos", 1 of 5 Crashed, Quiet => Degraded;
    one_hung_while_idle_reports_no_spare_member:            "pbft",  1 of 4 Hung,    Quiet => AtQuorum;
    one_hung_under_load_reports_no_spare_member:            "pbft",  1 of 4 Hung,    Busy  => AtQuorum;
    too_many_hung_while_idle_reports_a_halt:                "pbft",  2 of 4 Hung,    Quiet => Halted;
    too_many_hung_under_load_reports_a_halt:                "pbft",  2 of 4 Hung,    Busy  => Halted;
    one_of_five_hung_reports_degraded:                      "zab",   1 of 5 Hung,    Quiet => Degraded;
    one_cut_off_while_idle_reports_no_spare_member:         "pbft",  1 of 4 CutOff,  Quiet => AtQuorum;
    one_cut_off_under_load_reports_no_spare_member:         "pbft",  1 of 4 CutOff,  Busy  => AtQuorum;
    too_many_cut_off_while_idle_reports_a_halt:             "pbft",  2 of 4 CutOff,  Quiet => Halted;
    too_many_cut_off_under_load_reports_a_halt:             "pbft",  2 of 4 CutOff,  Busy  => Halted;
    one_of_five_cut_off_reports_degraded:                   "paxos", 1 of 5 CutOff,  Quiet => Degraded;
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Fault {
    Crashed,
    /// The volume with the data directory does not respond.
    Hung,
    /// A firewall drops all traffic between the member and its peers.
    CutOff,
}

#[derive(Clone, Copy, PartialEq)]
enum Traffic {
    /// The chain has only heartbeat blocks until the fault has been reported.
    Quiet,
    Busy,
}

struct Row {
    ordering: &'static str,
    members: usize,
    /// The number of members that get the fault. These are the last members.
    faulty: usize,
    fault: Fault,
    traffic: Traffic,
    chain: Chain,
}

fn assert_health_signals(row: &Row) {
    let (mut net, mut observers) = start_consortium(row);
    await_verdicts(&net, &observers, Chain::Whole);
    let load = (row.traffic == Traffic::Busy).then(|| Load::start(Payer::new(&net, 0, FUNDED_ACCOUNTS - 1)));

    for member in row.members - row.faulty..row.members {
        match row.fault {
            Fault::Crashed => net.crash(member),
            Fault::Hung => net.hang_volume(member),
            Fault::CutOff => net.cut_off(member),
        }
    }
    observers.push((row.members - 1, Role::Faulty(row.fault)));

    // A follower that reaches no member may pass until a payment has waited. All other nodes need no payment.
    let mut sighted = observers.clone();
    sighted.retain(|(_, role)| *role != Role::IndirectFollower);
    await_verdicts(&net, &sighted, row.chain);
    assert_readiness_predicts_finality(&net, &observers, row.chain);
    await_verdicts(&net, &observers, row.chain);

    net.stop(0);
    let may_stop = Verdicts::expected(Role::Member, row.chain).to_stop == Some(true);
    let is_right = Payer::new(&net, 1, FUNDED_ACCOUNTS - 2).payment_matches_prediction(may_stop);
    assert!(is_right, "a payment contradicts `to-stop`{}", net.logs());
    drop(load);
}

/// Starts the members and both kinds of follower. Also returns the nodes to observe.
fn start_consortium(row: &Row) -> (Consortium, Vec<(usize, Role)>) {
    let mut net = Consortium::create(row.ordering, row.members);
    let gateway = net.add_follower(0);
    let inner = net.add_follower(gateway);
    net.enable_faults();
    net.drop_peer_traffic(inner, 0..=row.members - 1);
    net.start_all();
    (net, vec![(0, Role::Member), (gateway, Role::Follower), (inner, Role::IndirectFollower)])
}

/// Gives the nodes time to detect the state of the chain, and fails unless they then report it.
fn await_verdicts(net: &Consortium, observers: &[(usize, Role)], chain: Chain) {
    for &(node, role) in observers {
        let expected = Verdicts::expected(role, chain);
        let mut difference = None;
        poll(|| {
            difference = expected.compare(net, node).err();
            difference.is_none().then_some(())
        });
        if let Some(difference) = difference {
            panic!("node{node} ({role:?}) misreports the state {chain:?}: {difference}{}", net.logs());
        }
    }
}

/// Pays through all the nodes at once. A payment must become final exactly at the nodes that pass `/ready`.
fn assert_readiness_predicts_finality(net: &Consortium, observers: &[(usize, Role)], chain: Chain) {
    std::thread::scope(|scope| {
        for &(node, role) in observers {
            scope.spawn(move || {
                let is_right = Payer::new(net, node, node as u64)
                    .payment_matches_prediction(Verdicts::expected(role, chain).ready);
                assert!(is_right, "a payment contradicts `/ready` of node{node} ({role:?}){}", net.logs());
            });
        }
    });
}

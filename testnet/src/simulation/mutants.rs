//! The mutants (deliberate bugs) of the ledger, its log and its index, and how each is caught.

use synod_ledger::drills;
use synod_sim::mutants::{Caught, Mutant};

const fn caught_by_simulation(id: &'static str, meaning: &'static str) -> Mutant {
    Mutant { id, meaning, caught: Caught::Running }
}

const fn caught_by_drill(
    id: &'static str,
    meaning: &'static str,
    rule: &'static str,
    place: &'static str,
    holds: fn() -> bool,
) -> Mutant {
    Mutant { id, meaning, caught: Caught::Drill { rule, place, holds } }
}

/// The mutants (deliberately injected bugs) of the storage code, each with the kind of test that must detect
/// it. Simulations of whole nodes detect most of them. Bugs in the use of the sled database, or in repairing
/// a log from peers, are outside the simulation, so dedicated tests (drills) detect those.
pub const MUTANTS: &[Mutant] = &[
    caught_by_simulation("gen-4-continue-after-eio", "the log goes on after a failed write or sync"),
    caught_by_simulation("pow-9-layer-order", "layers are dropped in the wrong order"),
    caught_by_simulation("sto-1-ack-before-sync", "a frame counts as durable before its sync"),
    caught_by_simulation("sto-1-ignore-checksum", "a frame's checksum is not checked"),
    caught_by_simulation("sto-1-ignore-middle", "a bad frame in the middle is taken for a torn tail"),
    caught_by_drill(
        "sto-1-unchecked-repair",
        "a damaged log accepts any block as a repair",
        "STO-1",
        "synod_ledger::drills::a_log_repair_accepts_only_the_original_bytes",
        drills::a_log_repair_accepts_only_the_original_bytes,
    ),
    caught_by_drill(
        "sto-2-head-apart",
        "a checkpoint's head is written separately",
        "STO-2",
        "synod_ledger::drills::a_checkpoint_is_atomic_across_crashes",
        drills::a_checkpoint_is_atomic_across_crashes,
    ),
    caught_by_drill(
        "sto-4-branch",
        "a checkpoint is not compared with the log's branch",
        "STO-4",
        "synod_ledger::drills::an_index_of_another_branch_is_rolled_back",
        drills::an_index_of_another_branch_is_rolled_back,
    ),
    caught_by_drill(
        "sto-5-go-on",
        "the index is used again after it failed",
        "STO-5",
        "synod_ledger::drills::a_failed_store_rejects_all_operations",
        drills::a_failed_store_rejects_all_operations,
    ),
];

//! Runs the friends' simulation.

use super::run;

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().expect("a number"))
}

#[test]
fn a_group_of_friends_who_mine_intermittently_keeps_all_invariants_for_months() {
    let mut failures = String::new();
    for seed in synod_hostile::seed_range(setting("SYNOD_FRIENDS_SEEDS", 2)) {
        let findings = run(seed);
        if findings.is_empty() {
            continue;
        }
        failures += &format!(
            "SYNOD_SIM_FIRST={seed} SYNOD_FRIENDS_SEEDS=1 cargo test -p synod-sim --lib a_group_of_friends\n"
        );
        for (invariant, finding) in findings {
            failures += &format!("  {invariant}: {finding}\n");
        }
    }
    assert!(failures.is_empty(), "\n{failures}");
}

/// Each mutant restores one fault of release 0.5.0.
#[test]
#[ignore = "long: .ci/long runs it"]
fn the_intermittent_mining_simulation_detects_every_mutant_of_its_rules() {
    let mutants = [
        ("pow-15-pause-repaid", "POW-15"),
        ("pow-16-depth-alone", "POW-16"),
        ("pow-17-own-clock-has-no-vote", "POW-17"),
        ("pow-18-any-peer-confirms", "POW-18"),
        ("pow-19-fixed-deadline", "A9"),
    ];
    for (mutant, invariant) in mutants {
        let finds = |seed: &u64| synod_types::mutant::with(mutant, || run(*seed)).contains_key(invariant);
        let seed = (0..40).find(finds).unwrap_or_else(|| panic!("{mutant} survives"));
        println!("{mutant} violates {invariant} with seed {seed}");
    }
}

//! Tests the simulator's teaching commands, `sim generals` and `sim table`.

use crate::support::Home;

#[test]
fn byzantine_generals_agree_with_enough_loyal_generals_or_with_signatures() {
    let home = Home::new();
    let result = home.run(&["sim", "generals", "--n", "7", "--traitors", "2", "--json"]).json();
    assert_eq!(result["messages"].as_array().unwrap().len(), 156);
    assert_eq!((result["rounds"].as_u64(), result["broken"].is_null()), (Some(3), true));
    let story = home.run(&["sim", "generals", "--n", "7", "--traitors", "2", "--signed"]);
    assert!(story.code == 0 && story.stdout.contains("holds      IC1 and IC2"), "{story:?}");
    // With one general too few, some seed divides the loyal ones, and signatures help.
    let run = |seed: &str, more: &[&str]| {
        home.run(&[&["sim", "generals", "--n", "3", "--traitors", "1", "--seed", seed], more].concat())
    };
    let divides = ["1", "2", "3", "4", "5", "6", "7", "8"].into_iter().find(|seed| run(seed, &[]).code == 7);
    assert_eq!(run(divides.unwrap(), &["--signed"]).code, 0);
    assert_eq!(home.run(&["sim", "generals", "--n", "3", "--traitors", "4"]).code, 2);
    assert_eq!(home.run(&["sim", "generals", "--n", "60", "--traitors", "9"]).code, 2);
}

#[test]
fn an_unsafe_cell_of_the_fault_model_table_prints_a_command_that_reproduces_the_violation() {
    let home = Home::new();
    let name = "paxos-2-of-5-lie-synchronous";
    let table = home.run(&["sim", "table", "--only", name, "--json"]).json();
    let cell = &table["cells"][0];
    assert_eq!((cell["cell"].as_str(), cell["verdict"].as_str()), (Some(name), Some("unsafe")));
    let words: Vec<&str> = cell["shown_by"].as_str().unwrap().split(' ').skip(1).collect();
    let shown = home.run(&words);
    assert!(shown.code == 0 && shown.stdout.contains("BROKEN"), "{shown:?}");
    assert_eq!(home.run(&["sim", "table", "--only", "raft"]).code, 2);
    assert_eq!(home.run(&["sim", "table", "--only", "paxos", "--seed", "1"]).code, 2);
}

#[test]
fn an_inapplicable_flag_causes_a_warning_next_to_the_verdict() {
    let home = Home::new();
    let sim = |line: &str| home.run(&line.split(' ').collect::<Vec<_>>());
    let stdout = sim("sim --protocol paxos --nodes 3 --seed 1 --only equivocate").stdout;
    assert!(
        stdout.contains("faults: none") && stdout.contains("\nWARNING   --only equivocate is left out"),
        "{stdout}"
    );
    assert!(stdout.ends_with("differs from the one asked for\n"), "{stdout}");
    for seeds in ["--seed 1", "--seeds 0..2"] {
        let run = sim(&format!("sim --protocol pbft --nodes 3 {seeds} --only none --json")).json();
        assert!(run["warnings"][0].as_str().unwrap().starts_with("--nodes 3 cannot apply"), "{run}");
    }
    assert!(sim("sim --seed 1 --blocks 2").stdout.contains("WARNING   --blocks 2 only says when"));
    assert!(sim("sim --protocol pbft --twins --case 0 --nodes 7").stderr.contains("--nodes has no effect"));
    assert!(sim("sim --protocol zab --seed 1 --only none").stdout.ends_with("holds     every rule\n"));
}

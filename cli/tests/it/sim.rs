//! The simulator's lessons: the story of the generals, and the table of models.

use crate::support::Home;

#[test]
fn the_generals_tell_their_story() {
    let home = Home::new();
    let told = home.run(&["sim", "generals", "--n", "7", "--traitors", "2", "--json"]).json();
    assert_eq!(told["messages"].as_array().unwrap().len(), 156);
    assert_eq!((told["rounds"].as_u64(), told["broken"].is_null()), (Some(3), true));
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
fn the_table_of_models_shows_what_breaks_a_cell() {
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

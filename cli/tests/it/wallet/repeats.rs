//! Tests the interrupted `--again` of a list that shares a row with another file.

use serde_json::json;

use crate::support::office::{Handling, Office, person};

/// Writes a list, and returns its command without `--run`.
fn list(office: &Office, name: &str, people: &[u8]) -> String {
    office.pay(name, people).replace(&format!(" --run {name}"), "")
}

/// Returns an office, and the command of a list whose repeat has paid person 0, but not person 2.
fn with_interrupted_repeat() -> (Office, String) {
    let office = Office::open(false);
    let rent = list(&office, "rent", &[0, 2]);
    office.handle(Handling::Rejects(person(2)));
    office.stops(&format!("{rent} --again"), "insufficient_funds");
    office.handle(Handling::Forwards);
    assert_eq!(office.received(), [1, 0, 0]);
    (office, rent)
}

#[test]
fn an_interrupted_repeat_stops_if_another_file_has_finished_one_of_its_rows() {
    for flag in [" --again", ""] {
        let (office, rent) = with_interrupted_repeat();
        office.json(&(list(&office, "fees", &[0, 1]) + flag));

        let renamed = list(&office, "renamed", &[0, 2]);
        for command in [format!("{rent} --again --dry-run"), format!("{renamed} --again")] {
            let stop = office.stops(&command, "equal_payment");
            assert_eq!(stop["details"]["rows"], json!([2]));
            assert!(stop["hint"].as_str().unwrap().contains("without --again"), "{stop}");
        }
        office.json(&rent);
        assert_eq!(office.received(), [1, 1, 1]);
        office.json(&format!("{rent} --again"));
        assert_eq!(office.received(), [2, 1, 2]);
    }
}

#[test]
fn a_repeat_that_a_copy_has_finished_can_be_paid_once_more_under_a_new_run() {
    let (office, rent) = with_interrupted_repeat();
    office.json(&format!("{} --again", list(&office, "copy", &[0, 2])));
    office.stops(&format!("{} --again", rent.replace("rent.csv", "./rent.csv")), "equal_payment");
    office.json(&format!("{rent} --run april"));
    assert_eq!(office.received(), [2, 0, 2]);
    office.json(&format!("{rent} --again"));
    assert_eq!(office.received(), [3, 0, 3]);
}

#[test]
fn an_interrupted_repeat_pays_an_added_row_that_an_older_list_has_paid() {
    let office = Office::open(false);
    office.json(&list(&office, "rent", &[0, 1, 2]));
    office.handle(Handling::Rejects(person(2)));
    office.stops(&format!("{} --again", list(&office, "rent", &[0, 2])), "insufficient_funds");
    office.handle(Handling::Forwards);
    office.json(&format!("{} --again", list(&office, "rent", &[0, 1, 2])));
    assert_eq!(office.received(), [2, 2, 2]);
}

#[test]
fn finishing_a_repeat_keeps_open_its_cancelled_row_while_another_file_is_unfinished() {
    let office = Office::open(false);
    office.handle(Handling::Rejects(person(0)));
    office.stops(&format!("{} --again", list(&office, "rent", &[1, 0, 2])), "insufficient_funds");
    office.handle(Handling::Forwards);
    office.json(&format!("wallet cancel --run {}", office.listed()[0]["reference"].as_str().unwrap()));
    office.handle(Handling::Rejects(person(2)));
    office.stops(&format!("{} --again", list(&office, "moved", &[0, 2])), "insufficient_funds");
    office.handle(Handling::Forwards);
    office.json(&format!("{} --again", list(&office, "fees", &[2])));
    office.json(&format!("{} --again", list(&office, "rent", &[1])));

    let renamed = list(&office, "renamed", &[0, 2]);
    office.stops(&format!("{renamed} --again"), "equal_payment");
    office.json(&renamed);
    assert_eq!(office.received(), [1, 1, 1]);
}

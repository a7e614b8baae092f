//! Combines every way of paying with every everyday mishap, without knowing which hints will result.

use super::treasurer::{Trouble, follow_each_offer};
use crate::support::Home;
use crate::support::office::{Handling, Office, person};

#[derive(Debug, Clone, Copy)]
enum Form {
    Plain,
    Reference,
    List,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mishap {
    Rejected,
    Lost,
    /// The payment is lost, and the user cancels it, but then wants to pay after all.
    Cancelled,
    /// The payment is lost, and another machine uses its nonce.
    Displaced,
    /// The payment is stuck, and another machine raises its fee.
    BumpedElsewhere,
}

#[test]
fn a_cancelled_payment_is_made_once() {
    check(true, &[Form::Plain], &[Mishap::Cancelled]);
}

#[test]
fn a_displaced_row_is_paid_once() {
    check(true, &[Form::List], &[Mishap::Displaced]);
}

#[test]
fn a_rejected_reference_is_paid_once() {
    check(false, &[Form::Reference], &[Mishap::Rejected]);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn every_mishap_under_a_committee() {
    check(false, &[Form::Plain, Form::Reference, Form::List], &[Mishap::Rejected, Mishap::Lost]);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn every_mishap_under_proof_of_work() {
    let mishaps =
        [Mishap::Rejected, Mishap::Lost, Mishap::Cancelled, Mishap::Displaced, Mishap::BumpedElsewhere];
    check(true, &[Form::Plain, Form::Reference, Form::List], &mishaps);
}

fn check(is_mined: bool, forms: &[Form], mishaps: &[Mishap]) {
    let mut violations = Vec::new();
    for form in forms {
        for mishap in mishaps {
            let cause = || {
                let office = Office::open(is_mined);
                let line = match form {
                    Form::Plain => office.send(0),
                    Form::Reference => office.send(0) + " --reference rent",
                    Form::List => office.pay("march", &[0]),
                };
                mishap.befall(office, &line)
            };
            if let Err(violation) = follow_each_offer(cause) {
                violations.push(format!("{form:?}, {mishap:?}: {violation}"));
            }
        }
    }
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}

impl Mishap {
    pub(super) fn befall(self, office: Office, line: &str) -> Trouble {
        office.handle(match self {
            Self::Rejected => Handling::Rejects(person(0)),
            Self::BumpedElsewhere => Handling::Forwards,
            _ => Handling::Loses,
        });
        let first = Trouble::of(office, line);
        if matches!(self, Self::Rejected | Self::Lost) {
            return first;
        }
        let office = first.office;
        let id = first.stop.1["details"]["id"].as_str().unwrap();
        office.handle(Handling::Forwards);
        let done = match self {
            Self::Cancelled => office.run(&format!("wallet cancel {id}")),
            Self::Displaced => office.run_in(&Home::new(), &office.send(1)),
            _ => office.run_unmined(&Home::new(), &format!("wallet bump {id} --wait submitted")),
        };
        assert_eq!(done.code, 0);
        Trouble::of(office, line)
    }
}

//! Combines every way of paying with every everyday mishap, without knowing which hints will result.

use super::reading::Step;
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
    /// The payment is stuck, the user's fee bump times out, too, and is then mined.
    BumpedSlowly,
    /// The payment is mined after its timeout, and the user then tries to raise its fee.
    BumpedTooLate,
    CancelledTooLate,
    /// The payment is mined after its timeout, and the user looks at the account's history on the next day.
    SeenNextDay,
    /// The payment is rejected, so the user makes it under a new reference, and cancels it.
    PaidByHand,
}

#[test]
fn following_the_hints_after_a_cancellation_pays_exactly_once() {
    check(true, &[Form::Plain], &[Mishap::Cancelled]);
}

#[test]
fn following_the_hints_after_a_row_loses_its_nonce_pays_exactly_once() {
    check(true, &[Form::List], &[Mishap::Displaced]);
}

#[test]
fn following_the_hints_after_a_rejected_payment_with_a_reference_pays_exactly_once() {
    check(false, &[Form::Reference], &[Mishap::Rejected]);
}

#[test]
fn after_a_fee_bump_that_came_too_late_the_next_equal_payment_is_still_made() {
    check(true, &[Form::Plain], &[Mishap::BumpedTooLate]);
}

#[test]
fn a_row_that_was_paid_by_hand_and_cancelled_is_not_paid_again() {
    check(false, &[Form::List], &[Mishap::PaidByHand]);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_payment_mined_after_its_timeout_is_counted_exactly_once() {
    let mishaps =
        [Mishap::BumpedSlowly, Mishap::BumpedTooLate, Mishap::CancelledTooLate, Mishap::SeenNextDay];
    check(true, &[Form::Plain, Form::Reference, Form::List], &mishaps);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn following_the_hints_after_each_failure_pays_exactly_once_under_a_committee() {
    let mishaps = [Mishap::Rejected, Mishap::Lost, Mishap::Cancelled];
    check(false, &[Form::Plain, Form::Reference, Form::List], &mishaps);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn following_the_hints_after_each_failure_pays_exactly_once_under_proof_of_work() {
    let mishaps =
        [Mishap::Rejected, Mishap::Lost, Mishap::Cancelled, Mishap::Displaced, Mishap::BumpedElsewhere];
    check(true, &[Form::Plain, Form::Reference, Form::List], &mishaps);
    // Two references are documented as two debts, so only a list is protected against a payment by hand.
    check(true, &[Form::List], &[Mishap::PaidByHand]);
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
            Self::Rejected | Self::PaidByHand => Handling::Rejects(person(0)),
            Self::Lost | Self::Cancelled | Self::Displaced => Handling::Loses,
            _ => Handling::Forwards,
        });
        let first = Trouble::of(office, line);
        if matches!(self, Self::Rejected | Self::Lost) {
            return first;
        }
        let office = &first.office;
        office.handle(Handling::Forwards);
        let id = office.listed()[0]["id"].as_str().unwrap().to_owned();
        let bump = format!("wallet bump {id}");
        let cancel = format!("wallet cancel {id}");
        let initiative = match self {
            Self::BumpedSlowly => {
                let bumped = Trouble::of(first.office, &bump);
                bumped.office.received();
                return Trouble { line: line.to_owned(), ..bumped };
            }
            Self::BumpedTooLate => vec![Step::Wait, Step::Run(bump)],
            Self::CancelledTooLate => vec![Step::Wait, Step::Run(cancel)],
            Self::SeenNextDay => {
                vec![Step::Wait, Step::WaitADay, Step::Run("wallet history dev1".to_owned())]
            }
            Self::PaidByHand => vec![Step::Run(office.send(0) + " --reference by-hand"), Step::Run(cancel)],
            Self::Cancelled if !office.is_mined => vec![Step::Run(cancel)],
            _ => {
                let done = match self {
                    Self::Cancelled => office.run(&cancel),
                    Self::Displaced => office.run_in(&Home::new(), &office.send(1)),
                    _ => office.run_unmined(&Home::new(), &format!("{bump} --wait submitted")),
                };
                assert_eq!(done.code, 0);
                return Trouble::of(first.office, line);
            }
        };
        Trouble { initiative, ..first }
    }
}

//! Combines every way of paying with every common failure, without knowing which hints will result.

use super::hint_parser::Step;
use super::treasurer::{StoppedCommand, follow_each_offer};
use crate::support::Home;
use crate::support::wallet_fixture::{ProxyMode, WalletFixture, person};

#[derive(Debug, Clone, Copy)]
enum PaymentForm {
    Plain,
    Reference,
    List,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PaymentFailure {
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
    assert_hints_pay_once(true, &[PaymentForm::Plain], &[PaymentFailure::Cancelled]);
}

#[test]
fn following_the_hints_after_a_row_loses_its_nonce_pays_exactly_once() {
    assert_hints_pay_once(true, &[PaymentForm::List], &[PaymentFailure::Displaced]);
}

#[test]
fn following_the_hints_after_a_rejected_payment_with_a_reference_pays_exactly_once() {
    assert_hints_pay_once(false, &[PaymentForm::Reference], &[PaymentFailure::Rejected]);
}

#[test]
fn after_a_fee_bump_that_came_too_late_the_next_equal_payment_is_still_made() {
    assert_hints_pay_once(true, &[PaymentForm::Plain], &[PaymentFailure::BumpedTooLate]);
}

#[test]
fn a_row_that_was_paid_by_hand_and_cancelled_is_not_paid_again() {
    assert_hints_pay_once(false, &[PaymentForm::List], &[PaymentFailure::PaidByHand]);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_payment_mined_after_its_timeout_is_counted_exactly_once() {
    let failures = [
        PaymentFailure::BumpedSlowly,
        PaymentFailure::BumpedTooLate,
        PaymentFailure::CancelledTooLate,
        PaymentFailure::SeenNextDay,
    ];
    assert_hints_pay_once(true, &[PaymentForm::Plain, PaymentForm::Reference, PaymentForm::List], &failures);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn following_the_hints_after_each_failure_pays_exactly_once_under_a_committee() {
    let failures = [PaymentFailure::Rejected, PaymentFailure::Lost, PaymentFailure::Cancelled];
    assert_hints_pay_once(false, &[PaymentForm::Plain, PaymentForm::Reference, PaymentForm::List], &failures);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn following_the_hints_after_each_failure_pays_exactly_once_under_proof_of_work() {
    let failures = [
        PaymentFailure::Rejected,
        PaymentFailure::Lost,
        PaymentFailure::Cancelled,
        PaymentFailure::Displaced,
        PaymentFailure::BumpedElsewhere,
    ];
    assert_hints_pay_once(true, &[PaymentForm::Plain, PaymentForm::Reference, PaymentForm::List], &failures);
    // Two references are documented as two debts, so only a list is protected against a payment by hand.
    assert_hints_pay_once(true, &[PaymentForm::List], &[PaymentFailure::PaidByHand]);
}

fn assert_hints_pay_once(is_mined: bool, forms: &[PaymentForm], failures: &[PaymentFailure]) {
    let mut violations = Vec::new();
    for form in forms {
        for failure in failures {
            let cause = || {
                let fixture = WalletFixture::open(is_mined);
                let line = match form {
                    PaymentForm::Plain => fixture.send_command(0),
                    PaymentForm::Reference => fixture.send_command(0) + " --reference rent",
                    PaymentForm::List => fixture.write_list_command("march", &[0]),
                };
                failure.provoke(fixture, &line)
            };
            if let Err(violation) = follow_each_offer(cause) {
                violations.push(format!("{form:?}, {failure:?}: {violation}"));
            }
        }
    }
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}

impl PaymentFailure {
    pub(super) fn provoke(self, fixture: WalletFixture, line: &str) -> StoppedCommand {
        fixture.set_proxy_mode(match self {
            Self::Rejected | Self::PaidByHand => ProxyMode::Rejects(person(0)),
            Self::Lost | Self::Cancelled | Self::Displaced => ProxyMode::Loses,
            _ => ProxyMode::Forwards,
        });
        let first = StoppedCommand::run_until_stopped(fixture, line);
        if matches!(self, Self::Rejected | Self::Lost) {
            return first;
        }
        let fixture = &first.fixture;
        fixture.set_proxy_mode(ProxyMode::Forwards);
        let id = fixture.listed_payments()[0]["id"].as_str().unwrap().to_owned();
        let bump = format!("wallet bump {id}");
        let cancel = format!("wallet cancel {id}");
        let initiative = match self {
            Self::BumpedSlowly => {
                let bumped = StoppedCommand::run_until_stopped(first.fixture, &bump);
                bumped.fixture.balances_once_executed();
                return StoppedCommand { line: line.to_owned(), ..bumped };
            }
            Self::BumpedTooLate => vec![Step::Wait, Step::Run(bump)],
            Self::CancelledTooLate => vec![Step::Wait, Step::Run(cancel)],
            Self::SeenNextDay => {
                vec![Step::Wait, Step::WaitADay, Step::Run("wallet history dev1".to_owned())]
            }
            Self::PaidByHand => {
                vec![Step::Run(fixture.send_command(0) + " --reference by-hand --again"), Step::Run(cancel)]
            }
            Self::Cancelled if !fixture.is_mined => vec![Step::Run(cancel)],
            _ => {
                let done = match self {
                    Self::Cancelled => fixture.run(&cancel),
                    Self::Displaced => fixture.run_in(&Home::new(), &fixture.send_command(1)),
                    _ => fixture.run_unmined(&Home::new(), &format!("{bump} --wait submitted")),
                };
                assert_eq!(done.code, 0);
                return StoppedCommand::run_until_stopped(first.fixture, line);
            }
        };
        StoppedCommand { initiative, ..first }
    }
}

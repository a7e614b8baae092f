//! Runs Ethereum's official state tests (EVM-17).
//!
//! A fixture file holds tests, and each test has cases identified by name, fork and index. A case selects the
//! transaction's data, gas limit and value, and gives the expected result. The case passes if all of the
//! following hold:
//!
//! - The Merkle Patricia root of the resulting state matches.
//! - The hash of the logs matches.
//! - If the case expects an exception, the transaction is rejected and the state is unchanged.
//! - If the case lists accounts, each has the expected balance, nonce, code and storage.
//!
//! The runner takes a file's text. The caller handles file access, threads and progress reporting.

mod check;
mod fixture;
mod root;
mod summary;

pub use check::Difference;
pub use fixture::FixtureError;
pub use root::{logs_hash, state_root};
pub use summary::Summary;

use crate::fork::{Fork, ForkName};
use crate::transaction::{Block, Execution, InvalidTransaction, Transaction, Vm};
use crate::world::World;
use fixture::{Expected, Test};

/// A parsed state test case that is ready to run. Benchmarks and the fuzzer also use these cases.
#[derive(Debug, Clone)]
pub struct Case {
    /// The test's name.
    pub name: String,
    /// The case's index among the test's cases for this fork.
    pub index: usize,
    /// The state before the transaction.
    pub pre: World,
    /// The block environment in which the transaction runs.
    pub block: Block,
    /// The transaction, or `None` if one of its numbers is out of range, in which case it counts as rejected.
    pub transaction: Option<Transaction>,
    expected: Expected,
}

/// The result of running one state test case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CaseReport {
    /// The test's name.
    pub name: String,
    /// The case's index among the test's cases for this fork.
    pub index: usize,
    /// The first mismatch with the expected result, or `None` if the case passed.
    pub difference: Option<Difference>,
    /// The gas that the transaction used, or 0 if it was rejected.
    pub gas_used: u64,
}

/// Parses the Cancun test cases from the text of a fixture file.
///
/// # Errors
///
/// Fails in the same cases as [`cases_of`].
pub fn cancun_cases(text: &str) -> Result<Vec<Case>, FixtureError> {
    cases_of(ForkName::Cancun, text)
}

/// Parses the test cases for `fork` from the text of a fixture file.
///
/// # Errors
///
/// Fails with a [`FixtureError`] if the text is not a valid state test.
pub fn cases_of(fork: ForkName, text: &str) -> Result<Vec<Case>, FixtureError> {
    let tests = fixture::parse(text)?;
    let mut cases = Vec::new();
    for (name, test) in tests {
        add_cases(fork, &name, &test, &mut cases)?;
    }
    Ok(cases)
}

fn add_cases(fork: ForkName, name: &str, test: &Test, cases: &mut Vec<Case>) -> Result<(), FixtureError> {
    for (index, post) in test.posts(Fork::named(fork).name).iter().enumerate() {
        cases.push(Case {
            name: name.to_owned(),
            index,
            pre: test.pre()?,
            block: test.block(fork),
            transaction: test.transaction(post)?,
            expected: post.expected(),
        });
    }
    Ok(())
}

/// Runs every test case for `fork` in a fixture file.
///
/// # Errors
///
/// Fails if the file cannot be parsed (see [`cases_of`]).
pub fn run_fork(vm: &mut Vm, fork: ForkName, text: &str) -> Result<Vec<CaseReport>, FixtureError> {
    Ok(cases_of(fork, text)?.iter().map(|case| case.run(vm)).collect())
}

impl Case {
    /// Executes the test case's transaction on its initial state.
    ///
    /// # Errors
    /// Fails with the [`InvalidTransaction`] if the transaction is invalid, or with `None` if one of its numbers is too
    /// large for its field.
    pub fn execute(&self, vm: &mut Vm) -> Result<Execution, Option<InvalidTransaction>> {
        let transaction = self.transaction.as_ref().ok_or(None)?;
        vm.execute(&self.pre, &self.block, transaction).map_err(Some)
    }

    /// Executes the case and checks the result.
    pub fn run(&self, vm: &mut Vm) -> CaseReport {
        let execution = self.execute(vm);
        CaseReport {
            name: self.name.clone(),
            index: self.index,
            gas_used: execution.as_ref().map_or(0, |execution| execution.gas_used),
            difference: check::difference(&self.pre, &execution, &self.expected),
        }
    }
}

//! Runs Ethereum's official state tests (EVM-17).
//!
//! A file holds tests, and a test has cases for each fork: (name, fork, index). A case selects the data, gas
//! limit and value, and has the expected result. It passes if
//! 1. the Merkle Patricia root of the whole state after the transaction is the expected one,
//! 2. the hash of the logs is the expected one,
//! 3. the transaction is refused and the state unchanged, if the case expects an exception,
//! 4. each account has the expected balance, nonce, code and storage, if the case lists accounts.
//!
//! The runner takes the text of a file. The caller handles files, threads and progress.

mod check;
mod fixture;
mod root;
mod summary;

pub use check::Difference;
pub use fixture::FixtureError;
pub use root::{logs_hash, state_root};
pub use summary::Summary;

use crate::fork::{Fork, ForkName};
use crate::transaction::{Block, Execution, Refusal, Transaction, Vm};
use crate::world::World;
use fixture::{Expected, Test};

/// One case, ready to run. Benchmarks and the fuzzer use it too.
#[derive(Debug, Clone)]
pub struct Case {
    /// The test's name.
    pub name: String,
    /// Its index among the fork's cases.
    pub index: usize,
    /// The state before the transaction.
    pub pre: World,
    /// The block.
    pub block: Block,
    /// The transaction; `None` if it cannot be represented, and so must be refused.
    pub transaction: Option<Transaction>,
    expected: Expected,
}

/// The result of one case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CaseReport {
    /// The test's name.
    pub name: String,
    /// Its index among the fork's cases.
    pub index: usize,
    /// The first difference; `None` when the case passed.
    pub difference: Option<Difference>,
    /// Gas used; 0 for a refused transaction.
    pub gas_used: u64,
}

/// The Cancun cases of a file.
///
/// # Errors
///
/// As [`cases_of`].
pub fn cases(text: &str) -> Result<Vec<Case>, FixtureError> {
    cases_of(ForkName::Cancun, text)
}

/// The cases of a file for a fork.
///
/// # Errors
///
/// A [`FixtureError`] when the text is not a state test.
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

/// Runs every Cancun case of a file.
///
/// # Errors
///
/// As [`cases`].
pub fn run_file(vm: &mut Vm, text: &str) -> Result<Vec<CaseReport>, FixtureError> {
    run_fork(vm, ForkName::Cancun, text)
}

/// Runs every case of a file for a fork.
///
/// # Errors
///
/// As [`cases_of`].
pub fn run_fork(vm: &mut Vm, fork: ForkName, text: &str) -> Result<Vec<CaseReport>, FixtureError> {
    Ok(cases_of(fork, text)?.iter().map(|case| case.run(vm)).collect())
}

impl Case {
    /// Executes the transaction on the state before it.
    ///
    /// # Errors
    ///
    /// The transaction's [`Refusal`]; `None` if the transaction cannot be represented.
    pub fn execute(&self, vm: &mut Vm) -> Result<Execution, Option<Refusal>> {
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

//! Tests that read-only requests reuse VMs, and that no request affects the result of a later request.

use std::assert_matches;
use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use synod_ledger::call_at_block::{Bounds, CallError, IDLE_VMS};
use synod_ledger::call_in_next_block::Next;
use synod_ledger::execution::Proposal;
use synod_ledger::overrides::{AccountOverride, CallQuery, Overrides};
use synod_ledger::simulated_blocks::{Base, Plan, PlannedBlock, PlannedCall};
use synod_ledger::testing::{account, deploying, genesis, key, running, signed};
use synod_ledger::{Ledger, MemoryHistory, Options};
use synod_types::{Address, B256, Bytes, ForkName, Height, U256, UnixMillis};
use synod_vm::bench::assembler::assemble;
use synod_vm::{Account, Block, Execution, Host, Status, Transaction, create_address};

const BOUNDS: Bounds<'static> = Bounds { gas: 10_000_000, memory_bytes: 1 << 20, is_time_up: &|| false };

type Chain = Ledger<MemoryHistory>;

#[test]
fn a_code_override_affects_only_its_own_call() {
    let chain = chain_with(code_returning_stack_top("1"));
    // The two jumping programs have equal lengths, but their jump destinations differ.
    for (source, expected) in [("@end JUMP STOP end: 2", 2), ("@end JUMP end: JUMPDEST 3", 3)] {
        assert_eq!(call_contract(&chain), 1);
        assert_eq!(
            output_as_u64(&call_with_code(&chain, code_returning_stack_top(source), &BOUNDS).unwrap()),
            expected
        );
    }
    assert!(call_with_code(&chain, Bytes::new(), &BOUNDS).unwrap().output.is_empty());
    assert_eq!(call_contract(&chain), 1);
}

#[test]
fn a_reorganisation_replaces_the_code_at_an_address() {
    let mut chain = chain_with(code_returning_stack_top("1"));
    assert_eq!(call_contract(&chain), 1);
    let parent = chain.head().header.parent;
    chain.rewind(&parent).unwrap();
    assert!(chain.reader().call(Height(0), &call(), &BOUNDS).unwrap().answer.output.is_empty());
    deploy(&mut chain, code_returning_stack_top("2"));
    assert_eq!(call_contract(&chain), 2);
}

#[test]
fn the_same_code_follows_the_fork_of_each_request() {
    // `PUSH0`, and `CLZ`, which Osaka introduces.
    let chain = chain_with(Bytes::from_static(&[0x5f, 0x1e]));
    for fork in [ForkName::Osaka, ForkName::Cancun, ForkName::Osaka] {
        let (status, _) = simulate(&chain, fork, &BOUNDS);
        assert_eq!(status == Status::Success, fork == ForkName::Osaka);
    }
}

#[test]
fn a_call_that_succeeds_times_out_or_panics_leaves_nothing_behind() {
    let chain =
        chain_with(code_returning_stack_top("0 SLOAD 0 TLOAD ADD MSIZE ADD 0 MLOAD ADD RETURNDATASIZE ADD"));
    let observe = || chain.reader().call(Height(1), &call(), &BOUNDS).unwrap().answer;
    let expected = observe();
    let writes = "1 0 SSTORE 1 0 TSTORE 1 0 MSTORE 0 0 LOG0";
    call_with_code(&chain, code_returning_stack_top(&format!("{writes} 1")), &BOUNDS).unwrap();
    assert_eq!(observe(), expected);

    let endless = assemble(&format!("{writes} loop: @loop JUMP"));
    for panics in [false, true] {
        let has_started = Cell::new(false);
        let is_time_up = || {
            if has_started.get() && panics {
                resume_unwind(Box::new("on purpose"));
            }
            has_started.replace(true)
        };
        let bounds = Bounds { is_time_up: &is_time_up, ..BOUNDS };
        let outcome = catch_unwind(AssertUnwindSafe(|| call_with_code(&chain, endless.clone(), &bounds)));
        assert_matches!((panics, outcome), (true, Err(_)) | (false, Ok(Err(CallError::Stopped))));
        assert_eq!(code_loads(&chain), usize::from(panics), "only a panic discards the VM");
        assert_eq!(observe(), expected);
    }
}

#[test]
fn calls_estimates_and_simulations_share_analysed_code() {
    let next = Next { now: UnixMillis(0), block: Vec::new(), waiting: Vec::new(), as_latest: false };
    let assert_code_is_kept = |request: &dyn Fn(&Chain) -> bool| {
        let chain = chain_with(code_returning_stack_top("1"));
        assert!(request(&chain));
        assert_eq!(code_loads(&chain), 0);
    };
    assert_code_is_kept(&|chain| code_loads(chain) == 1);
    assert_code_is_kept(&|chain| chain.reader().call(Height(1), &call(), &BOUNDS).is_ok());
    assert_code_is_kept(&|chain| chain.reader().estimate(Height(1), &call(), &BOUNDS).is_ok());
    assert_code_is_kept(&|chain| chain.reader().call_next(&next, &call(), &BOUNDS).is_ok());
    assert_code_is_kept(&|chain| chain.reader().estimate_next(&next, &call(), &BOUNDS).is_ok());
}

#[test]
fn the_number_of_idle_vms_is_bounded() {
    let chain = chain_with(code_returning_stack_top("1"));
    assert_eq!(code_loads_of_nested_requests(&chain, IDLE_VMS + 3), IDLE_VMS + 3);
    assert_eq!(code_loads_of_nested_requests(&chain, IDLE_VMS + 3), 3);
}

/// Runs `count` requests at once, by starting each from the clock callback of the previous request.
fn code_loads_of_nested_requests(chain: &Chain, count: usize) -> usize {
    if count == 0 {
        return 0;
    }
    let inner_loads = Cell::new(None);
    let is_time_up = || {
        if inner_loads.get().is_none() {
            inner_loads.set(Some(code_loads_of_nested_requests(chain, count - 1)));
        }
        false
    };
    let (_, loads) = simulate(chain, ForkName::Cancun, &Bounds { is_time_up: &is_time_up, ..BOUNDS });
    loads + inner_loads.get().unwrap()
}

/// Returns code that runs `source`, and returns the top of the stack.
fn code_returning_stack_top(source: &str) -> Bytes {
    assemble(&format!("{source} 0 MSTORE 32 0 RETURN"))
}

fn contract() -> Address {
    create_address(&account(0), 0)
}

fn chain_with(code: Bytes) -> Chain {
    let mut chain = Ledger::open(genesis(), MemoryHistory::default(), Options::new([1; 32])).unwrap().0;
    deploy(&mut chain, code);
    chain
}

fn deploy(chain: &mut Chain, code: Bytes) {
    let rules = chain.rules().clone();
    let creation = running(&rules, key(0).public(), 0, None, deploying(&code));
    let proposal = Proposal {
        time: UnixMillis(chain.head().time().0 + 2_000),
        proposer: account(3),
        fee_recipient: account(3),
        transactions: vec![signed(&rules, &key(0), creation)],
    };
    let block = chain.build(proposal, 0).block;
    chain.append(&block, &()).unwrap();
}

fn call() -> Transaction {
    Transaction { to: Some(contract()), gas_limit: BOUNDS.gas, ..Transaction::default() }
}

fn output_as_u64(execution: &Execution) -> u64 {
    U256::from_be_slice(&execution.output).to()
}

fn call_contract(chain: &Chain) -> u64 {
    output_as_u64(&chain.reader().call(Height(1), &call(), &BOUNDS).unwrap().answer)
}

fn call_with_code(chain: &Chain, code: Bytes, bounds: &Bounds<'_>) -> Result<Execution, CallError> {
    let mut overrides = Overrides::default();
    overrides.accounts.insert(contract(), AccountOverride { code: Some(code), ..AccountOverride::default() });
    let query = CallQuery { call: &call(), overrides: Some(&overrides) };
    Ok(chain.reader().call(Height(1), query, bounds)?.answer)
}

fn code_loads(chain: &Chain) -> usize {
    simulate(chain, ForkName::Cancun, &BOUNDS).1
}

/// Simulates a call of the contract. Returns its status, and how often the VM loaded code.
fn simulate(chain: &Chain, fork: ForkName, bounds: &Bounds<'_>) -> (Status, usize) {
    let calls = vec![PlannedCall { call: call(), ..PlannedCall::default() }];
    let plan = Plan { blocks: vec![PlannedBlock { calls, ..PlannedBlock::default() }], ..Plan::default() };
    let reader = chain.reader();
    let simulated = reader.inspect(Height(1), |host, block| {
        let host = CountingHost { host, loads: Cell::new(0) };
        let block = Block { fork, ..block.clone() };
        let base = Base { host: &host, block: &block, hash: B256::ZERO, now_seconds: 0 };
        let blocks = reader.simulate(&base, &plan, bounds).unwrap();
        (blocks[0].calls[0].execution.status, host.loads.get())
    });
    simulated.unwrap().answer
}

/// A host that counts how often the VM loads code.
struct CountingHost<'a> {
    host: &'a dyn Host,
    loads: Cell<usize>,
}

impl Host for CountingHost<'_> {
    fn account(&self, address: &Address) -> Option<Account> {
        self.host.account(address)
    }

    fn code(&self, hash: &B256) -> Bytes {
        self.loads.set(self.loads.get() + 1);
        self.host.code(hash)
    }

    fn storage(&self, address: &Address, slot: &U256) -> U256 {
        self.host.storage(address, slot)
    }

    fn has_storage(&self, address: &Address) -> bool {
        self.host.has_storage(address)
    }

    fn block_hash(&self, number: u64) -> B256 {
        self.host.block_hash(number)
    }
}

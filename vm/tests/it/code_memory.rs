//! Tests which code a transaction holds in memory, by counting how often the VM loads code from its host.

use std::cell::Cell;

use alloy_primitives::{Address, B256, Bytes, U256};
use synod_vm::tracer::{Accessed, Limited, NoTracer, Tracer};
use synod_vm::{Account, Execution, Host, Status, Transaction, Vm};

use crate::stage::{Stage, at, number};

/// The number of large contracts. Together they have 40 MiB, which is more than the cache holds.
const CONTRACTS: u64 = 640;
const CODE_BYTES: usize = 65_536;
const BASE_ADDRESS: u64 = 0x1_0000;

// Each of these snippets uses the contract whose address is on top of the stack, and leaves the address there.
const SIZE: &str = "DUP1 EXTCODESIZE 0 MSTORE";
const CALL: &str = "0 0 0 0 DUP5 GAS STATICCALL 0 MSTORE";
const COPY: &str = "32 0 0 DUP4 EXTCODECOPY";

/// A host that generates the large contracts, and counts their loads.
struct Library {
    stage: Stage,
    loads: Cell<u64>,
}

impl Library {
    /// Creates a program that applies each snippet in `passes` to all large contracts.
    fn new(passes: &[&str]) -> Self {
        let last = BASE_ADDRESS + CONTRACTS;
        let mut source = String::new();
        for (pass, snippet) in passes.iter().enumerate() {
            source += &format!("{BASE_ADDRESS} p{pass}: 1 ADD {snippet} DUP1 {last} GT @p{pass} JUMPI POP ");
        }
        Self { stage: Stage::new().with_contract(0xc0, &(source + "32 0 RETURN")), loads: Cell::new(0) }
    }

    fn run(&self, vm: &mut Vm, tracer: &mut impl Tracer) -> Execution {
        self.loads.set(0);
        let transaction = Transaction { gas_limit: 100_000_000, ..self.stage.call_transaction(0xc0) };
        vm.execute_traced(self, &self.stage.block, &transaction, tracer).unwrap()
    }
}

impl Host for Library {
    fn account(&self, address: &Address) -> Option<Account> {
        if U256::from_be_slice(address.as_slice()) <= U256::from(BASE_ADDRESS) {
            return self.stage.world.account(address);
        }
        Some(Account { code_hash: address.into_word(), ..Account::default() })
    }

    fn code(&self, hash: &B256) -> Bytes {
        if !hash.starts_with(&[0; 12]) {
            return self.stage.world.code(hash);
        }
        self.loads.set(self.loads.get() + 1);
        let mut code = vec![0; CODE_BYTES];
        code[..32].copy_from_slice(hash.as_slice());
        code.into()
    }

    fn storage(&self, _: &Address, _: &U256) -> U256 {
        U256::ZERO
    }

    fn has_storage(&self, _: &Address) -> bool {
        false
    }

    fn block_hash(&self, _: u64) -> B256 {
        B256::ZERO
    }
}

#[test]
fn extcodesize_loads_code_once_and_does_not_keep_it_in_memory() {
    for mut vm in [Vm::new(), Vm::for_simulation(0)] {
        let library = Library::new(&[SIZE, SIZE, COPY, SIZE]);
        assert_eq!(number(&library.run(&mut vm, &mut NoTracer)), U256::from(CODE_BYTES));
        assert_eq!(library.loads.get(), 2 * CONTRACTS);
    }
}

#[test]
fn a_block_holds_code_and_a_simulation_reloads_it_with_the_same_result() {
    for snippet in [CALL, COPY] {
        let library = Library::new(&[snippet; 2]);
        let in_block = library.run(&mut Vm::new(), &mut NoTracer);
        assert_eq!((in_block.status, library.loads.get()), (Status::Success, CONTRACTS));
        assert_eq!(library.run(&mut Vm::for_simulation(CONTRACTS), &mut NoTracer), in_block);
        assert_eq!(library.loads.get(), 2 * CONTRACTS);
    }
}

#[test]
fn a_simulation_that_reloads_too_often_is_stopped() {
    for snippet in [CALL, COPY] {
        let library = Library::new(&[snippet; 2]);
        let mut vm = Vm::for_simulation(10);
        let mut tracer = Limited::new(NoTracer, 1 << 20, &|| false);
        library.run(&mut vm, &mut tracer);
        assert!(vm.was_stopped() && tracer.was_stopped());
        assert_eq!(library.loads.get(), CONTRACTS + 10);
    }
}

#[test]
fn a_stopped_vm_works_again_after_recycling() {
    let library = Library::new(&[CALL; 2]);
    let mut vm = Vm::for_simulation(0);
    library.run(&mut vm, &mut NoTracer);
    assert!(vm.was_stopped());
    vm.recycle(CONTRACTS);
    assert_eq!(library.run(&mut vm, &mut NoTracer), library.run(&mut Vm::new(), &mut NoTracer));
    assert!(!vm.was_stopped());
}

#[test]
fn a_recycled_vm_keeps_a_bounded_amount_of_code() {
    let mut vm = Vm::for_simulation(0);
    Library::new(&[CALL]).run(&mut vm, &mut NoTracer);
    vm.recycle(0);
    let sizes = Library::new(&[SIZE]);
    sizes.run(&mut vm, &mut NoTracer);
    let kept_bytes = (CONTRACTS - sizes.loads.get()) as usize * CODE_BYTES;
    assert!((Vm::RECYCLED_BYTES / 4..=Vm::RECYCLED_BYTES / 2).contains(&kept_bytes), "{kept_bytes}");
}

#[test]
fn earlier_requests_do_not_change_how_many_reloads_a_request_needs() {
    // The cache's young generation holds 226 of these contracts, and both generations hold twice as many.
    let copy_all = format!("{BASE_ADDRESS} next: 1 ADD {COPY} DUP1 {} GT @next JUMPI", BASE_ADDRESS + 440);
    let source = format!("{copy_all} {} {COPY}", BASE_ADDRESS + 1);
    let request = Library { stage: Stage::new().with_contract(0xc0, &source), loads: Cell::new(0) };
    let mut used = Vm::for_simulation(0);
    Library::new(&[CALL]).run(&mut used, &mut NoTracer);
    used.recycle(0);
    for mut vm in [Vm::for_simulation(0), used] {
        assert_eq!(request.run(&mut vm, &mut NoTracer).status, Status::Success);
    }
}

#[test]
fn a_simulation_reports_every_account_but_a_bounded_amount_of_code() {
    let last = BASE_ADDRESS + CONTRACTS;
    let pay_last = format!("0 0 0 0 1 {last} GAS CALL POP");
    let mut accessed = Accessed::default();
    Library::new(&["DUP1 BALANCE POP", &pay_last]).run(&mut Vm::for_simulation(0), &mut accessed);
    assert!(accessed.accounts.len() as u64 > CONTRACTS);
    assert!(accessed.accounts.values().map(|account| account.code.len()).sum::<usize>() < 17 << 20);
    for changed in [at(0xc0), Address::from_word(U256::from(last).into())] {
        assert!(!accessed.accounts[&changed].code.is_empty());
    }
}

/// Measures the reason why blocks hold code. With `--nocapture`, it prints both times. Set
/// `SYNOD_CODE_PASSES=1100` to fill a block, which takes minutes.
#[test]
#[ignore = "long: .ci/long runs it"]
#[allow(clippy::disallowed_methods, clippy::disallowed_types, clippy::print_stdout)]
fn reloading_makes_warm_calls_over_twice_as_slow() {
    let passes = std::env::var("SYNOD_CODE_PASSES").map_or(20, |text| text.parse().unwrap());
    let library = Library::new(&vec![CALL; passes]);
    let [holding, reloading] = [Vm::new(), Vm::for_simulation(u64::MAX)].map(|mut vm| {
        let start = std::time::Instant::now();
        library.run(&mut vm, &mut NoTracer);
        start.elapsed()
    });
    println!("holding code: {holding:?}; reloading it {} times: {reloading:?}", library.loads.get());
    assert!(reloading > 2 * holding);
}

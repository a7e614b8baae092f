//! Benchmark programs that call the example contracts: direct and proxied token transfers, and two kinds of
//! swap.

use super::{CALLER, Program, block, call, world};
use crate::machine::Status;
use crate::transaction::{Transaction, Vm};
use crate::world::World;
use alloy_primitives::{Address, Bytes, U256, keccak256};

/// The JSON compiler artifact of the example ERC-20 token.
pub const TOKEN: &str = include_str!("../../contracts/out/Token.json");
const EXCHANGE: &str = include_str!("../../contracts/out/Exchange.json");
const PAIR: &str = include_str!("../../contracts/out/Pair.json");
const PROXY: &str = include_str!("../../contracts/out/Proxy.json");

pub(super) fn programs() -> Vec<Program> {
    vec![transfer(), proxied_transfer(), swap(), pair_swap()]
}

/// Returns the creation data for the example token, with a `supply` given in whole tokens.
pub fn token_data(supply: u64) -> Bytes {
    // ABI-encode the name and symbol: their offsets come first, followed by the length and bytes of each
    // string.
    let text = |text: &str| [word(text.len() as u64).to_vec(), padded(text)].concat();
    let head = [word(96), word(160), word(supply)].concat();
    [creation_bytecode(TOKEN), head, text("Gold"), text("GLD")].concat().into()
}

/// Returns the call data of an ERC-20 `transfer`.
pub fn transfer_data(to: Address, value: u64) -> Bytes {
    encode_call("transfer(address,uint256)", &[address(to), word(value)])
}

fn transfer() -> Program {
    let mut stage = Stage::default();
    let token = stage.create(token_data(1_000_000));
    let holder = Address::with_last_byte(0x70);
    // The first transfer fills the holder's slot. The benchmark measures the common case after it.
    stage.run(Some(token), transfer_data(holder, 5));
    stage.program("erc-20 transfer", token, transfer_data(holder, 1_000))
}

fn proxied_transfer() -> Program {
    let Program { world, transaction, .. } = transfer();
    let mut stage = Stage { world, vm: Vm::new() };
    let token = transaction.to.unwrap();
    let admin = Address::with_last_byte(0xad);
    let proxy =
        stage.create([&creation_bytecode(PROXY)[..], &address(token), &address(admin)].concat().into());
    // The token has a constructor and no initializer, so its storage is moved to the proxy by hand.
    let slots = stage.world.storage.remove(&token).unwrap();
    stage.world.storage.entry(proxy).or_default().extend(slots);
    stage.program("erc-20 through a proxy", proxy, transaction.data)
}

fn swap() -> Program {
    let mut stage = Stage::default();
    let gold = stage.create(token_data(1_000_000));
    let silver = stage.create(token_data(1_000_000));
    let init = [creation_bytecode(EXCHANGE), address(gold).to_vec(), address(silver).to_vec()].concat();
    let exchange = stage.create(init.into());
    for token in [gold, silver] {
        let everything = U256::MAX.to_be_bytes::<32>();
        stage.run(Some(token), encode_call("approve(address,uint256)", &[address(exchange), everything]));
    }
    let provide = encode_call("provide(uint256,uint256,uint256)", &[word(1 << 40), word(1 << 42), word(1)]);
    stage.run(Some(exchange), provide);
    let swap = encode_call("swap(address,uint256,uint256)", &[address(gold), word(1_000_000), word(1)]);
    stage.program("swap of two tokens", exchange, swap)
}

fn pair_swap() -> Program {
    let whole = |tokens: u128| U256::from(tokens * 10u128.pow(18)).to_be_bytes::<32>();
    let mut stage = Stage::default();
    let gold = stage.create(token_data(1_000_000));
    let silver = stage.create(token_data(1_000_000));
    // The pair reads its reserves when it is created, after these two transfers.
    let pair = crate::create_address(&CALLER, stage.world.accounts[&CALLER].nonce + 2);
    stage.run(Some(gold), encode_call("transfer(address,uint256)", &[address(pair), whole(7_000)]));
    stage.run(Some(silver), encode_call("transfer(address,uint256)", &[address(pair), whole(590_000)]));
    stage.create([&creation_bytecode(PAIR)[..], &address(gold), &address(silver)].concat().into());
    stage.run(Some(gold), encode_call("approve(address,uint256)", &[address(pair), whole(100)]));
    let swap = encode_call("swap(uint256,uint256,uint256)", &[word(0), whole(25), whole(2_000)]);
    let mut program = stage.program("swap on a pair", pair, swap);
    // The cumulative prices change only when time has passed.
    program.block.time_seconds += 12;
    program
}

/// An in-memory state and a VM, used to deploy and set up contracts before a benchmark.
struct Stage {
    world: World,
    vm: Vm,
}

impl Default for Stage {
    fn default() -> Self {
        Self { world: world(), vm: Vm::new() }
    }
}

impl Stage {
    fn run(&mut self, to: Option<Address>, data: Bytes) -> Option<Address> {
        let transaction = Transaction { to, gas_limit: 30_000_000, ..self.call_transaction(CALLER, data) };
        let execution = self.vm.execute(&self.world, &block(), &transaction).unwrap();
        assert_eq!(execution.status, Status::Success, "{}", execution.output);
        self.world.apply(&execution.diff);
        execution.created
    }

    fn create(&mut self, data: Bytes) -> Address {
        self.run(None, data).unwrap()
    }

    fn call_transaction(&self, to: Address, data: Bytes) -> Transaction {
        Transaction { nonce: self.world.accounts[&CALLER].nonce, ..call(to, data) }
    }

    fn program(self, name: &str, to: Address, data: Bytes) -> Program {
        let transaction = self.call_transaction(to, data);
        Program { name: name.to_owned(), world: self.world, block: block(), transaction }
    }
}

fn creation_bytecode(artifact: &str) -> Vec<u8> {
    let json: serde_json::Value = serde_json::from_str(artifact).unwrap();
    alloy_primitives::hex::decode(json["bytecode"]["object"].as_str().unwrap()).unwrap()
}

fn encode_call(signature: &str, arguments: &[[u8; 32]]) -> Bytes {
    [&keccak256(signature)[..4], &arguments.concat()].concat().into()
}

fn word(number: u64) -> [u8; 32] {
    U256::from(number).to_be_bytes()
}

fn address(address: Address) -> [u8; 32] {
    address.into_word().0
}

fn padded(text: &str) -> Vec<u8> {
    let mut bytes = text.as_bytes().to_vec();
    bytes.resize(bytes.len().next_multiple_of(32), 0);
    bytes
}

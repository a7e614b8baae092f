//! Runs this crate's states, blocks and transactions in revm 43, as a reference for tests and benchmarks.

use crate::fork::ForkName;
use crate::host::Account;
use crate::transaction::{Block, Transaction};
use crate::world::World;
use ::revm::context::result::{EVMError, ExecutionResult, ResultAndState};
use ::revm::context::transaction::SignedAuthorization;
use ::revm::context::{BlockEnv, CfgEnv, TxEnv};
use ::revm::context_interface::block::BlobExcessGasAndPrice;
use ::revm::context_interface::either::Either;
use ::revm::database::{CacheDB, EmptyDB};
use ::revm::handler::MainnetEvm;
use ::revm::primitives::TxKind;
use ::revm::primitives::hardfork::SpecId;
use ::revm::state::{AccountInfo, Bytecode, EvmState};
use ::revm::{Context, ExecuteEvm, Journal, MainBuilder, MainContext};
use alloy_primitives::{Address, Bytes, Log, U256};
use synod_types::ethereum::Authorization;

/// The in-memory database that holds a state for revm.
pub type Database = CacheDB<EmptyDB>;
/// A revm instance with an in-memory database.
pub type Evm = MainnetEvm<Context<BlockEnv, TxEnv, CfgEnv, Database, Journal<Database>>>;

/// How a transaction ended in revm, the reference EVM. The reason for a halt is not recorded, because revm
/// and Synod's VM check errors in a different order, and may report different reasons.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// The transaction succeeded.
    Success,
    /// The transaction reverted.
    Revert,
    /// The transaction ended with an exceptional halt.
    Halt,
}

/// The result of a transaction in revm.
#[derive(Debug, PartialEq, Eq)]
pub struct Outcome {
    /// Whether the transaction succeeded, reverted or halted.
    pub ending: Ending,
    /// The gas that the sender paid for.
    pub gas_used: u64,
    /// The return or revert data, which is empty after a halt.
    pub output: Bytes,
    /// The emitted logs, which are empty unless the transaction succeeded.
    pub logs: Vec<Log>,
}

/// Creates a revm instance with the given state and block environment.
pub fn evm(world: &World, block: &Block) -> Evm {
    let environment = BlockEnv {
        number: U256::from(block.number),
        beneficiary: block.coinbase,
        timestamp: U256::from(block.time_seconds),
        gas_limit: block.gas_limit,
        basefee: block.base_fee.to(),
        difficulty: U256::ZERO,
        prevrandao: Some(block.prev_randao),
        blob_excess_gas_and_price: Some(BlobExcessGasAndPrice {
            excess_blob_gas: 0,
            blob_gasprice: block.blob_base_fee.to(),
        }),
        ..Default::default()
    };
    let spec = match block.fork {
        ForkName::Cancun => SpecId::CANCUN,
        ForkName::Osaka => SpecId::OSAKA,
    };
    let mut cfg = CfgEnv::new_with_spec(spec).with_chain_id(block.chain_id);
    cfg.tx_gas_limit_cap = Some(block.transaction_gas_cap.unwrap_or(u64::MAX));
    // revm derives its limit for init code from this one.
    cfg.limit_contract_code_size = block.code_bytes.map(|bytes| bytes as usize);
    Context::mainnet().with_db(database(world, block)).with_cfg(cfg).with_block(environment).build_mainnet()
}

fn database(world: &World, block: &Block) -> Database {
    let mut database = CacheDB::new(EmptyDB::default());
    for (&address, account) in &world.accounts {
        let code = world.code_of(&address);
        let info = AccountInfo {
            balance: account.balance,
            nonce: account.nonce,
            code_hash: account.code_hash,
            code: Some(
                block
                    .rules()
                    .delegate(&code)
                    .map_or_else(|| Bytecode::new_legacy(code), Bytecode::new_eip7702),
            ),
            ..Default::default()
        };
        database.insert_account_info(address, info);
    }
    for (&address, slots) in &world.storage {
        for (&slot, &value) in slots {
            database.insert_account_storage(address, slot, value).unwrap();
        }
    }
    database
}

/// Converts a transaction to revm's representation.
pub fn transaction(transaction: &Transaction, chain_id: u64) -> TxEnv {
    let list =
        transaction.access_list.iter().map(|(address, slots)| ::revm::context::transaction::AccessListItem {
            address: *address,
            storage_keys: slots.iter().map(|slot| (*slot).into()).collect(),
        });
    let signed = |&Authorization { chain_id, address, nonce, y_parity, r, s }| {
        let content = ::revm::context::transaction::Authorization { chain_id, address, nonce };
        Either::Left(SignedAuthorization::new_unchecked(content, y_parity, r, s))
    };
    TxEnv {
        tx_type: if transaction.authorizations.is_some() { 4 } else { 2 },
        authorization_list: transaction.authorizations.iter().flatten().map(signed).collect(),
        caller: transaction.sender,
        gas_limit: transaction.gas_limit,
        gas_price: transaction.max_fee_per_gas.to(),
        gas_priority_fee: Some(transaction.max_tip_per_gas.to()),
        kind: transaction.to.map_or(TxKind::Create, TxKind::Call),
        value: transaction.value,
        data: transaction.data.clone(),
        nonce: transaction.nonce,
        chain_id: Some(chain_id),
        access_list: list.collect::<Vec<_>>().into(),
        ..Default::default()
    }
}

/// Executes a transaction with revm. Returns the result and the new state, or `None` if the transaction is
/// invalid.
///
/// # Panics
/// Panics on any other revm error.
pub fn execute(world: &World, block: &Block, tx: &Transaction) -> Option<(Outcome, World)> {
    let result = evm(world, block).transact(transaction(tx, block.chain_id));
    let ResultAndState { result, state } = match result {
        Ok(result) => result,
        Err(EVMError::Transaction(_)) => return None,
        Err(error) => panic!("revm failed: {error:?}"),
    };
    Some((outcome(result), world_after(world, &state)))
}

fn outcome(result: ExecutionResult) -> Outcome {
    let gas_used = result.tx_gas_used();
    match result {
        ExecutionResult::Success { logs, output, .. } => {
            Outcome { ending: Ending::Success, gas_used, output: output.into_data(), logs }
        }
        ExecutionResult::Revert { output, .. } => {
            Outcome { ending: Ending::Revert, gas_used, output, logs: Vec::new() }
        }
        ExecutionResult::Halt { .. } => {
            Outcome { ending: Ending::Halt, gas_used, output: Bytes::new(), logs: Vec::new() }
        }
    }
}

/// Returns a copy of `world` with revm's state changes applied.
fn world_after(world: &World, state: &EvmState) -> World {
    let mut world = world.clone();
    for (address, account) in state.iter().filter(|(_, account)| account.is_touched()) {
        let info = &account.info;
        if account.is_selfdestructed() || info.is_empty() {
            world.accounts.remove(address);
            world.storage.remove(address);
            continue;
        }
        let now = Account { balance: info.balance, nonce: info.nonce, code_hash: info.code_hash };
        world.accounts.insert(*address, now);
        if let Some(code) = info.code.as_ref().filter(|code| !code.is_empty()) {
            world.code.insert(info.code_hash, code.original_bytes());
        }
        for (slot, value) in &account.storage {
            set_slot(&mut world, *address, *slot, value.present_value());
        }
    }
    world
}

fn set_slot(world: &mut World, address: Address, slot: U256, value: U256) {
    let slots = world.storage.entry(address).or_default();
    if value.is_zero() {
        slots.remove(&slot);
    } else {
        slots.insert(slot, value);
    }
    if slots.is_empty() {
        world.storage.remove(&address);
    }
}

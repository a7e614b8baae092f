//! A naive reference ledger against which the real ledger is checked (A2, A4).
//!
//! It uses plain maps, 128-bit amounts and a full copy of the state (a *book*) per block, and shares only
//! basic types with the real ledger. It supports only plain transfers and the operator's amendments, because
//! the simulation sends nothing else.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use synod_ledger::execution::genesis_block;
use synod_ledger::state::View;
use synod_sim::Complaint;
use synod_types::address::address_of;
use synod_types::committee::{COMMITTEE_ADDRESS, SignedChange};
use synod_types::genesis::Ordering;
use synod_types::rules::{Amendment, Settings, Who};
use synod_types::{Address, Block, BlockHash, Genesis, NativeTransaction, Transaction};

/// The gas cost of a plain transfer.
const TRANSFER_GAS: u64 = 21_000;
/// The additional gas cost of a transaction that changes the committee.
const CHANGE_GAS: u64 = 500_000;

/// The expected state after one block, computed by the simple reference ledger against which the real ledger
/// is checked.
#[derive(Debug, Clone)]
struct Book {
    height: u64,
    /// The nonce and balance of each account.
    accounts: BTreeMap<Address, (u64, u128)>,
    immature: BTreeMap<u64, (Address, u128)>,
    period: u64,
    period_gas: u64,
    base_fee: u128,
    burnt: u128,
    issued: u128,
    epoch: u64,
    settings: Settings,
    listed: BTreeSet<Address>,
}

/// A simple reference ledger against which the real ledger is checked. It holds the expected state after
/// every block that any node has executed in the simulation.
pub(super) struct Books {
    genesis: Genesis,
    books: BTreeMap<BlockHash, Rc<Book>>,
}

impl Books {
    pub(super) fn new(genesis: &Genesis) -> Self {
        let accounts =
            genesis.alloc.iter().map(|(address, balance)| (*address, (0, balance.to::<u128>()))).collect();
        let first = Book {
            height: 0,
            accounts,
            immature: BTreeMap::new(),
            period: 0,
            period_gas: 0,
            base_fee: u128::from(genesis.fees.initial_base_fee),
            burnt: 0,
            issued: 0,
            epoch: 0,
            settings: Settings::of(genesis),
            listed: genesis.consortium.accounts.keys().copied().collect(),
        };
        let hash = genesis_block(genesis).hash();
        Self { genesis: genesis.clone(), books: [(hash, Rc::new(first))].into() }
    }

    /// Executes a block in the reference ledger, unless its resulting state is already recorded.
    pub(super) fn execute_once(&mut self, block: &Block) -> Result<(), Complaint> {
        let hash = block.hash();
        if self.books.contains_key(&hash) {
            return Ok(());
        }
        let Some(parent) = self.books.get(&block.header.parent) else {
            return Err(violation("A2", format!("the parent of block {hash} was never executed")));
        };
        let mut book = Book::clone(parent);
        book.execute(&self.genesis, block)
            .map_err(|problem| violation("A2", format!("block {hash}: {problem}")))?;
        self.books.insert(hash, Rc::new(book));
        Ok(())
    }

    /// Compares a node's whole state after a block with the reference ledger, and checks that the coin supply
    /// is conserved.
    pub(super) fn compare(&self, hash: BlockHash, view: &View) -> Result<(), Complaint> {
        let Some(book) = self.books.get(&hash) else {
            return Err(violation("A2", format!("the tip {hash} was never executed")));
        };
        let entries = view.entries();
        let real: BTreeMap<Address, (u64, u128)> = entries
            .accounts
            .iter()
            .map(|(address, account)| (*address, (account.nonce, account.balance.to::<u128>())))
            .collect();
        if real != book.accounts {
            return Err(violation(
                "A12",
                format!("the accounts after {hash} are {real:?}, not {:?}", book.accounts),
            ));
        }
        let balances: u128 = real.values().map(|account| account.1).sum();
        let system = entries.system;
        let immature = system.immature;
        let burnt = system.burnt;
        let issued = system.issued;
        let held = balances + immature.to::<u128>() + burnt.to::<u128>();
        let made = self.genesis.supply().to::<u128>() + issued.to::<u128>();
        if held != made || issued.to::<u128>() != book.issued || burnt.to::<u128>() != book.burnt {
            return Err(violation(
                "A4",
                format!("after {hash} there are {held} wei, but {made} were issued"),
            ));
        }
        Ok(())
    }
}

impl Book {
    fn execute(&mut self, genesis: &Genesis, block: &Block) -> Result<(), String> {
        self.height += 1;
        let born = self.height.checked_sub(genesis.pow.settled_depth);
        if let Some((recipient, amount)) = born.and_then(|born| self.immature.remove(&born)) {
            self.accounts.entry(recipient).or_default().1 += amount;
        }
        self.update_base_fee(genesis, block.time().0);
        if self.base_fee != block.commitment.base_fee {
            return Err(format!("its base fee is {}, not {}", block.commitment.base_fee, self.base_fee));
        }
        let tips_to = block.commitment.fee_recipient;
        if block.transactions.len() > self.settings.limits.block_transactions as usize {
            return Err(format!("it has {} transactions", block.transactions.len()));
        }
        let mut amendments = None;
        for transaction in &block.transactions {
            let Transaction::Native(signed) = transaction else { return Err("no transfer".to_owned()) };
            self.charge(&signed.transaction, tips_to)?;
            amendments = amendments.or_else(|| self.amendments_in(&signed.transaction, genesis));
        }
        if let Some(amendments) = amendments {
            self.amend(amendments, block.time().0.saturating_sub(genesis.time.0));
        }
        let halvings = ((self.height - 1) / genesis.pow.halving_interval).min(127);
        let reward = if genesis.ordering == Ordering::Pow { genesis.pow.reward >> halvings } else { 0 };
        if reward > 0 {
            self.immature.insert(self.height, (tips_to, reward));
            self.issued += reward;
        }
        self.accounts.retain(|_, account| *account != (0, 0));
        Ok(())
    }

    /// Returns the chain rule changes that a transaction contains, if it is valid for the current epoch. The
    /// validators' signatures are only counted, not verified. That suffices because the simulation has each
    /// change signed either by all validators or by fewer than a quorum.
    fn amendments_in(&self, transaction: &NativeTransaction, genesis: &Genesis) -> Option<Vec<Amendment>> {
        let signed = SignedChange::from_bytes(&transaction.data).ok()?;
        let is_valid = signed.change.epoch.0 == self.epoch && signed.approvals.len() == genesis.members.len();
        is_valid.then(|| signed.change.amendments())
    }

    fn amend(&mut self, amendments: Vec<Amendment>, age_ms: u64) {
        let before = (self.settings.free, self.settings.fees.clone());
        self.epoch += 1;
        for amendment in amendments {
            match amendment {
                Amendment::Set(setting) => self.settings.set(setting),
                Amendment::DenyAccount(account) => drop(self.listed.remove(&account)),
                Amendment::Mint(to, wei) => {
                    self.accounts.entry(to).or_default().1 += wei.to::<u128>();
                    self.issued += wei.to::<u128>();
                }
                _ => {}
            }
        }
        let Settings { free, fees, .. } = &self.settings;
        if before != (*free, fees.clone()) {
            self.base_fee = if *free { 0 } else { fees.base_fee_floor.into() };
            self.period = age_ms / fees.period_ms;
            self.period_gas = 0;
        }
    }

    fn charge(&mut self, transaction: &NativeTransaction, tips_to: Address) -> Result<(), String> {
        let sender = address_of(&transaction.sender);
        let (nonce, balance) = self.accounts.get(&sender).copied().unwrap_or_default();
        let value = transaction.value.to::<u128>();
        let tip = transaction.max_tip.min(transaction.max_fee.saturating_sub(self.base_fee));
        let tip = if self.settings.free { 0 } else { tip };
        let data: u64 = transaction.data.iter().map(|byte| if *byte == 0 { 4 } else { 16 }).sum();
        let gas =
            TRANSFER_GAS + data + if transaction.to == Some(COMMITTEE_ADDRESS) { CHANGE_GAS } else { 0 };
        let paid = u128::from(gas) * (self.base_fee + tip);
        if self.settings.senders == Who::Listed && !self.listed.contains(&sender) {
            return Err(format!("{sender} may not send"));
        }
        if nonce != transaction.nonce || transaction.max_fee < self.base_fee {
            return Err(format!(
                "it has nonce {} of {sender}, but the next one is {nonce}",
                transaction.nonce
            ));
        }
        let left = balance.checked_sub(paid + value).ok_or_else(|| format!("{sender} cannot pay"))?;
        let to = transaction.to.ok_or("it creates a contract")?;
        self.accounts.insert(sender, (nonce + 1, left));
        self.accounts.entry(to).or_default().1 += value;
        self.accounts.entry(tips_to).or_default().1 += u128::from(gas) * tip;
        self.burnt += u128::from(gas) * self.base_fee;
        self.period_gas += gas;
        Ok(())
    }

    fn update_base_fee(&mut self, genesis: &Genesis, time: u64) {
        let fees = &self.settings.fees;
        let period = time.saturating_sub(genesis.time.0) / fees.period_ms;
        let target = u128::from(fees.target_gas_per_second) * u128::from(fees.period_ms) / 1000;
        while self.period < period && !self.settings.free {
            let gas = u128::from(self.period_gas);
            let fee = self.base_fee;
            if gas > target {
                self.base_fee += (fee * (gas - target).min(target) / target / 8).max(1);
            } else if gas < target {
                let less = fee - (fee * (target - gas) / target / 8).max(1);
                self.base_fee = less.max(u128::from(fees.base_fee_floor));
            }
            self.period += 1;
            self.period_gas = 0;
        }
    }
}

pub(super) fn violation(oracle: &'static str, message: String) -> Complaint {
    Complaint { oracle, message }
}

//! Random hostile senders try to have transactions ordered without a fee, on the real mempool and ledger.
//!
//! The proposer keeps several payloads in flight. If it is the only proposer, no byte is ordered without a fee. If other
//! members' blocks overtake its payloads, the bound is one pipeline of payloads for each funded account and each paid
//! transaction, plus one transaction of each account for each overtaking block. The same bound holds for rises of the
//! base fee. A paid call that drains a delegated account lets one transaction of that account go unpaid.

use std::collections::VecDeque;

use synod_ledger::execution::{Proposal, intrinsic_gas};
use synod_ledger::state::{StateRead, View};
use synod_ledger::testing::{account, four_members, genesis, key, signed, unsigned};
use synod_ledger::{Ledger, MemoryHistory, Options};
use synod_pool::{
    AccountState, AccountView, BlockCapacity, ChainRules, Changed, NewTip, Offers, Origin, Pool, PoolLimits,
    Selection, Tip,
};
use synod_types::amount::{GWEI, SYN};
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::ethereum::{Authorization, EthereumKey, EthereumKind, EthereumRequest};
use synod_types::fork::ForkName;
use synod_types::genesis::{Contract, Ordering};
use synod_types::hostile::Mutator;
use synod_types::{Address, B256, Bytes, Gas, Height, Transaction, U256, UnixMillis, VerifiedTransaction};

const SEEDS: u64 = 12;
const STEPS: usize = 600;
/// The hostile senders of each kind, native and Ethereum.
const SENDERS: usize = 3;
/// A funded native account that has code.
const CONTRACT: u64 = 9;
/// A contract that sends the whole balance to its caller: `CALLER`, `SELFDESTRUCT`.
const DRAIN: Address = Address::repeat_byte(0xd0);
/// The native account that pays for its transactions.
const PAYER: u64 = 6;
const PAYLOADS_IN_FLIGHT: usize = 4;
const PAYLOAD: BlockCapacity = BlockCapacity { gas: Gas(10_000_000), bytes: 4_000, transactions: 100 };

#[test]
fn a_single_proposer_orders_nothing_without_a_fee() {
    for seed in 0..SEEDS {
        let mut proposer = Proposer::new(seed);
        for _ in 0..STEPS {
            match proposer.random.below(8) {
                0 | 1 => proposer.propose(),
                2 => proposer.execute_oldest(),
                3 | 4 => proposer.submit_random_ethereum(),
                _ => proposer.submit_random_native(),
            }
            assert_eq!(proposer.unpaid_bytes, 0, "seed {seed}: {:?}", proposer.last_reason);
        }
        assert!(proposer.paid_count > 20, "seed {seed}: only {} were paid", proposer.paid_count);
    }
}

#[test]
fn a_queue_behind_an_expiring_transaction_is_ordered_without_a_fee_only_once() {
    for seed in 0..SEEDS {
        let mut proposer = Proposer::new(seed);
        for sender in 0..SENDERS as u64 {
            for nonce in 1..30 {
                proposer.submit_transfer(sender, nonce, None);
            }
        }
        let mut bound = SENDERS * PAYLOADS_IN_FLIGHT * PAYLOAD.bytes;
        for _ in 0..60 {
            let sender = proposer.random.below(SENDERS) as u64;
            bound += proposer.submit_transfer(sender, 0, proposer.ledger.head().height().next());
            proposer.propose_several();
            // Another member's block overtakes the payloads.
            proposer.execute(B256::ZERO, Vec::new());
            proposer.execute_all();
        }
        assert_eq!(proposer.paid_count, 0);
        assert!(
            (1..=bound).contains(&proposer.unpaid_bytes),
            "seed {seed}: {} of {bound}",
            proposer.unpaid_bytes
        );
    }
}

#[test]
fn a_queue_without_a_fee_margin_is_ordered_without_a_fee_only_at_the_first_rise() {
    const RISES: usize = 40;
    for seed in 0..SEEDS {
        let mut proposer = Proposer::new(seed);
        let rules = proposer.ledger.rules().clone();
        let mut transaction_bytes = 0;
        for nonce in 0..100 {
            let mut transfer = unsigned(&rules, key(0).public(), nonce, account(5), 1);
            transfer.max_fee = proposer.pool.base_fee();
            transaction_bytes = proposer.submit(signed(&rules, &key(0), transfer));
        }
        for _ in 0..RISES {
            proposer.execute_paid_call(account(5));
            proposer.propose_several();
            proposer.time.0 += rules.fees.period_ms;
            proposer.execute_all();
            // The base fee falls back to its floor.
            proposer.time.0 += 10 * rules.fees.period_ms;
        }
        assert_eq!(proposer.paid_count, RISES);
        let bound = PAYLOADS_IN_FLIGHT * PAYLOAD.bytes + RISES * transaction_bytes;
        assert!(
            (1..=bound).contains(&proposer.unpaid_bytes),
            "seed {seed}: {} of {bound}",
            proposer.unpaid_bytes
        );
    }
}

#[test]
fn a_drained_delegated_account_has_one_transaction_ordered_without_a_fee() {
    let mut proposer = Proposer::new(0);
    let sender = ethereum_key(0);
    let authorization = Authorization::signed(proposer.ledger.rules().chain_id, DRAIN, 1, &sender);
    proposer.submit_ethereum(&sender, 0, authorization);
    proposer.propose();
    proposer.execute_all();
    let sizes: Vec<_> =
        (2..30).map(|nonce| proposer.submit_ethereum(&sender, nonce, authorization)).collect();
    for _ in 0..3 {
        proposer.propose_several();
        proposer.execute_paid_call(sender.address());
        proposer.execute_all();
    }
    assert_eq!(proposer.unpaid_bytes, sizes[0]);
}

struct Accounts(View);

impl AccountView for Accounts {
    fn account(&self, address: &Address) -> AccountState {
        let account = self.0.account(address);
        AccountState { nonce: account.nonce, balance: account.balance, has_code: account.has_code() }
    }

    fn code(&self, address: &Address) -> Option<Bytes> {
        self.0.code(self.0.account(address).code_hash.as_ref()?)
    }
}

struct Proposer {
    ledger: Ledger<MemoryHistory>,
    pool: Pool,
    offers: Offers,
    in_flight: VecDeque<(B256, Selection)>,
    random: Mutator,
    /// The time of the next block.
    time: UnixMillis,
    paid_count: usize,
    unpaid_bytes: usize,
    last_reason: Option<&'static str>,
}

fn ethereum_key(number: usize) -> EthereumKey {
    EthereumKey::from_bytes(&[number as u8 + 1; 32]).unwrap()
}

impl Proposer {
    fn new(seed: u64) -> Self {
        let mut genesis = genesis();
        genesis.ordering = Ordering::Pbft;
        genesis.members = four_members(100);
        genesis.fork = ForkName::Osaka;
        genesis.ethereum_transactions = true;
        genesis
            .alloc
            .extend((0..SENDERS).map(|number| (ethereum_key(number).address(), U256::from(1_000 * SYN))));
        genesis.contracts.insert(account(CONTRACT), Contract { code: vec![0].into(), ..Contract::default() });
        genesis.contracts.insert(DRAIN, Contract { code: vec![0x33, 0xff].into(), ..Contract::default() });
        // One transfer in a period raises the base fee.
        genesis.fees.target_gas_per_second = 1_000;
        let rules = ChainRules::of(&genesis, intrinsic_gas);
        let ledger = Ledger::open(genesis, MemoryHistory::default(), Options::new([1; 32])).unwrap().0;
        Self {
            pool: Pool::new(
                PoolLimits::default(),
                rules,
                Tip { height: Height(0), base_fee: rules.fee_floor },
            ),
            time: ledger.head().time(),
            ledger,
            offers: Offers::default(),
            in_flight: VecDeque::new(),
            random: Mutator::new(seed),
            paid_count: 0,
            unpaid_bytes: 0,
            last_reason: None,
        }
    }

    /// The sender's next free nonce, or one that replaces a pending transaction.
    fn random_nonce(&mut self, sender: Address) -> u64 {
        let executed = self.ledger.view().account(&sender).nonce;
        let free = self.pool.next_nonce(sender).unwrap_or(executed);
        *self.random.pick(&[executed, free.saturating_sub(1), free, free, free + 1])
    }

    fn random_fee(&mut self) -> u128 {
        (10 * GWEI) << self.random.below(6)
    }

    fn submit_random_native(&mut self) {
        let sender = if self.random.below(20) == 0 { CONTRACT } else { self.random.below(SENDERS) as u64 };
        let nonce = self.random_nonce(account(sender));
        let recipient = account(self.random.below(SENDERS) as u64);
        let mut transaction = unsigned(self.ledger.rules(), key(sender).public(), nonce, recipient, 1);
        transaction.max_fee = self.random_fee();
        transaction.max_tip = transaction.max_fee;
        match self.random.below(8) {
            0 => transaction.to = Some(COMMITTEE_ADDRESS),
            1 => transaction.value = self.ledger.view().account(&account(sender)).balance / U256::from(2),
            2 => transaction.data = vec![1; 100].into(),
            3 | 4 => {
                let margin = self.random.below(PAYLOADS_IN_FLIGHT + 2) as u64;
                transaction.valid_until = Some(Height(self.ledger.head().height().0 + margin));
            }
            _ => {}
        }
        self.submit(signed(self.ledger.rules(), &key(sender), transaction));
    }

    fn submit_random_ethereum(&mut self) {
        let sender = ethereum_key(self.random.below(SENDERS));
        let authority = ethereum_key(self.random.below(SENDERS));
        let delegate = *self.random.pick(&[Address::ZERO, account(CONTRACT)]);
        let authorized_nonce = self.random_nonce(authority.address());
        let nonce = self.random_nonce(sender.address());
        let authorization =
            Authorization::signed(self.ledger.rules().chain_id, delegate, authorized_nonce, &authority);
        self.submit_ethereum(&sender, nonce, authorization);
    }

    /// Returns the transaction's size in bytes.
    fn submit_ethereum(&mut self, sender: &EthereumKey, nonce: u64, authorization: Authorization) -> usize {
        let chain = self.ledger.rules().chain();
        let fee = self.random_fee();
        let request = EthereumRequest {
            kind: EthereumKind::SetCode,
            chain_id: Some(chain.id),
            nonce,
            max_tip: fee,
            max_fee: fee,
            gas_limit: Gas(100_000),
            to: Some(account(5)),
            value: U256::ZERO,
            data: Bytes::new(),
            access_list: Vec::new(),
            authorizations: vec![authorization],
        };
        self.submit(Transaction::Ethereum(request.sign(sender)).verify(&chain).unwrap())
    }

    /// Returns the transfer's size in bytes.
    fn submit_transfer(&mut self, sender: u64, nonce: u64, valid_until: Option<Height>) -> usize {
        let mut transfer = unsigned(self.ledger.rules(), key(sender).public(), nonce, account(5), 1);
        transfer.valid_until = valid_until;
        let transfer = signed(self.ledger.rules(), &key(sender), transfer);
        self.submit(transfer)
    }

    /// Returns the transaction's size in bytes.
    fn submit(&mut self, transaction: VerifiedTransaction) -> usize {
        let bytes = transaction.transaction().encoded_length();
        // A rejection is a correct outcome: the transaction is then not ordered.
        let _ = self.pool.insert(
            transaction,
            Origin::Local,
            self.ledger.head().time(),
            &Accounts(self.ledger.view()),
        );
        bytes
    }

    /// Executes a block with one paid call, ahead of the payloads in flight.
    fn execute_paid_call(&mut self, to: Address) {
        let nonce = self.ledger.view().account(&account(PAYER)).nonce;
        let mut call = unsigned(self.ledger.rules(), key(PAYER).public(), nonce, to, 0);
        call.gas_limit = Gas(100_000);
        self.execute(B256::ZERO, vec![signed(self.ledger.rules(), &key(PAYER), call)]);
    }

    fn propose_several(&mut self) {
        for _ in 0..=self.random.below(PAYLOADS_IN_FLIGHT) {
            self.propose();
        }
    }

    fn execute_all(&mut self) {
        while !self.in_flight.is_empty() {
            self.execute_oldest();
        }
    }

    fn propose(&mut self) {
        let selected = self.pool.select_beyond(&self.offers, PAYLOAD, self.pool.base_fee());
        if selected.is_empty() || self.in_flight.len() == PAYLOADS_IN_FLIGHT {
            return;
        }
        let digest = B256::from(U256::from(self.random.roll()));
        let selection = Selection::new(selected, self.ledger.rules().chain_id);
        self.offers.propose(digest, &selection);
        self.in_flight.push_back((digest, selection));
    }

    fn execute_oldest(&mut self) {
        if let Some((digest, selection)) = self.in_flight.pop_front() {
            self.execute(digest, selection.into_transactions());
        }
    }

    fn execute(&mut self, digest: B256, transactions: Vec<VerifiedTransaction>) {
        let time = self.time;
        let proposal = Proposal { time, proposer: account(20), fee_recipient: account(20), transactions };
        let extended = self.ledger.extend(proposal).unwrap();
        for (transaction, reason) in &extended.left_out {
            self.unpaid_bytes += transaction.transaction().encoded_length();
            self.last_reason = Some(reason.code());
        }
        let included: Vec<_> = extended
            .executed
            .transactions
            .iter()
            .map(|transaction| (transaction.sender, transaction.id))
            .collect();
        self.paid_count += included.len();

        let accounts = Accounts(self.ledger.view());
        self.pool.left_out(&self.offers, digest, &extended.left_out, |sender| accounts.account(sender).nonce);
        self.pool.reset(NewTip {
            tip: Tip { height: extended.executed.height(), base_fee: self.ledger.base_fee_at(time) },
            view: &accounts,
            changed: Changed::Unknown,
            included: &included,
            reverted: Vec::new(),
            now: time,
        });
        self.offers.end(digest);
    }
}

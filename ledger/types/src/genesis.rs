//! The genesis document holds everything that a network's nodes must agree on before the first block.
//!
//! The document is JSON. Its hash identifies the network, and is part of every signature and handshake. The
//! hash is computed over the canonical encoding, so whitespace and key order do not matter.

mod check;
mod contracts;
mod encoding;
mod left_out;

use std::collections::BTreeMap;

use alloy_primitives::{Address, B256, U256};
use serde::{Deserialize, Serialize};

use crate::amount::{GWEI, SYN};
use crate::codec::{self, fixed};
use crate::fork::{ForkName, Forks};
use crate::hash::sha256;
use crate::keys::PublicKey;
use crate::number::{Gas, UnixMillis};
use crate::rules::Consortium;
pub(crate) use contracts::deserialize_unique_keys;
pub use contracts::{CREATE2_DEPLOYER, Contract};
use encoding::{allocation, decimal, named};
#[doc(hidden)]
pub use left_out::{LeftOut, Reload};

/// The domain tag of the genesis hash.
const GENESIS_TAG: &[u8] = b"synod/genesis/v1";
/// The exclusive upper bound for chain ids, which keeps them exactly representable as JSON numbers.
pub const CHAIN_ID_LIMIT: u64 = 1 << 52;
/// The default maximum size of a contract's code, as on Ethereum (EIP-170). The chain rule `code_bytes` can
/// raise it.
pub const DEFAULT_CODE_BYTES: u32 = 24 * 1024;
/// The highest limit on contract code size that a network may set with the chain rule `code_bytes`.
pub const MAX_CODE_BYTES: u32 = 64 * 1024;

/// The genesis document, which defines a network's identity, rules and initial state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Genesis {
    /// The chain's id: random for each network, and below 2^52.
    pub chain_id: u64,
    /// Random bytes that give networks with identical settings different genesis hashes.
    #[serde(with = "fixed")]
    pub salt: B256,
    /// The genesis block's time, in milliseconds since the Unix epoch.
    pub time: UnixMillis,
    /// The consensus protocol.
    pub ordering: Ordering,
    /// True if transactions in Ethereum's formats are valid. A genesis from Synod's first release lacks this
    /// field, so its network accepts only native transactions.
    ///
    /// The field is not serialised when it is false. The binary encoding stays unambiguous, because `true` is
    /// the byte 1, whereas the next field always starts with the byte 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ethereum_transactions: bool,
    /// The first committee, in the order of its members' indexes. Empty under proof of work, which anyone can
    /// join.
    pub members: Vec<Member>,
    /// The initial balances, in wei.
    #[serde(with = "allocation")]
    pub alloc: BTreeMap<Address, U256>,
    /// The parameters of the base fee.
    pub fees: Fees,
    /// The gas, size and transaction count limits of a block.
    pub limits: Limits,
    /// The parameters of proof of work; unused under a committee.
    pub pow: ProofOfWork,
    /// True for a test network, which may fund well-known keys and keep keys in unencrypted files.
    pub testnet: bool,
    /// The EVM fork, which defaults to Cancun if the field is absent.
    #[serde(default, skip_serializing_if = "ForkName::is_default", serialize_with = "named::fork")]
    pub fork: ForkName,
    /// True if legacy transactions without a chain id (before EIP-155) are valid. Such transactions can be
    /// replayed across chains.
    #[serde(
        default,
        skip_serializing_if = "std::ops::Not::not",
        serialize_with = "named::unprotected_transactions"
    )]
    pub unprotected_transactions: bool,
    /// The accounts that begin with code, storage or a nonce.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[serde(serialize_with = "named::contracts", deserialize_with = "contracts::deserialize_unique_keys")]
    pub contracts: BTreeMap<Address, Contract>,
    /// The permissioning, fee and minting rules of a consortium network. These rules cannot be used under
    /// proof of work.
    #[serde(default, skip_serializing_if = "Consortium::is_default", serialize_with = "named::consortium")]
    pub consortium: Consortium,
    /// True if each [payment name](crate::claim) of an account succeeds at most once.
    ///
    /// A false value is not serialised, so networks that predate this field keep their genesis hash.
    #[serde(default, skip_serializing_if = "std::ops::Not::not", serialize_with = "named::payment_names")]
    pub payment_names: bool,
    /// Set if a running node has dropped the initial balances and contracts from this value to save memory.
    /// It holds the genesis hash, the total supply and a way to reload the data. This field is not
    /// serialised.
    #[serde(skip)]
    #[doc(hidden)]
    pub left_out: Option<LeftOut>,
}

/// A member of the first committee.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// The member's display name.
    pub name: String,
    /// The public key that verifies the member's votes.
    pub key: PublicKey,
}

/// The consensus protocol of a network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Ordering {
    /// Proof of work.
    Pow,
    /// Practical Byzantine fault tolerance, with a committee.
    Pbft,
    /// Multi-Paxos, with a committee that tolerates crash faults only.
    Paxos,
    /// Zab, with a committee that tolerates crash faults only.
    Zab,
    /// Fast Paxos, with a committee that tolerates crash faults only.
    #[serde(rename = "fast-paxos")]
    FastPaxos,
    /// BPCon (Byzantine Paxos), with a committee that tolerates Byzantine faults.
    Bpcon,
    /// EPaxos, with a committee that tolerates crash faults only.
    EPaxos,
}

impl Ordering {
    /// All supported consensus protocols.
    pub const ALL: [Self; 7] =
        [Self::Pow, Self::Pbft, Self::Paxos, Self::Zab, Self::FastPaxos, Self::Bpcon, Self::EPaxos];
    /// The consensus protocols that the first release supports.
    const FIRST: [Self; 4] = [Self::Pow, Self::Pbft, Self::Paxos, Self::Zab];

    /// Returns the protocol's name, as used in a genesis and in CLI flags.
    pub fn name(self) -> &'static str {
        match self {
            Self::Pow => "pow",
            Self::Pbft => "pbft",
            Self::Paxos => "paxos",
            Self::Zab => "zab",
            Self::FastPaxos => "fast-paxos",
            Self::Bpcon => "bpcon",
            Self::EPaxos => "epaxos",
        }
    }

    /// Returns the protocol with this name, if it is supported.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|ordering| ordering.name() == name)
    }

    /// Returns true if Synod's first release supports the consensus protocol with this name.
    pub fn is_of_first_release(name: &str) -> bool {
        Self::FIRST.into_iter().any(|ordering| ordering.name() == name)
    }

    /// Returns whether the protocol has a committee.
    pub fn has_committee(self) -> bool {
        self != Self::Pow
    }
}

impl std::fmt::Display for Ordering {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.name())
    }
}

/// The parameters of the base fee. The fee adjusts as in EIP-1559, but once per time period instead of once
/// per block, and it also falls while the chain is idle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fees {
    /// The first block's base fee, in wei per gas.
    pub initial_base_fee: u64,
    /// The minimum base fee, in wei per gas.
    pub base_fee_floor: u64,
    /// The gas usage per second of chain time at which the base fee stays constant.
    pub target_gas_per_second: u64,
    /// The interval between adjustments of the base fee, in milliseconds.
    pub period_ms: u64,
}

/// The gas, size and transaction count limits of a block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Limits {
    /// The maximum sum of the gas limits of a block's transactions.
    pub block_gas: Gas,
    /// The maximum total size of a block's transactions, in bytes.
    pub block_bytes: u32,
    /// The maximum number of transactions in a block.
    pub block_transactions: u32,
    /// The maximum gas limit of one transaction (EIP-7825). If `None`, a transaction may use the whole
    /// block's gas.
    #[serde(default, skip_serializing_if = "Option::is_none", serialize_with = "named::transaction_gas")]
    pub transaction_gas: Option<Gas>,
    /// The maximum size of a contract's code, in bytes. Init code may be twice as long. `None` means
    /// [`DEFAULT_CODE_BYTES`].
    #[serde(default, skip_serializing_if = "Option::is_none", serialize_with = "named::code_bytes")]
    pub code_bytes: Option<u32>,
}

impl Limits {
    /// Returns the maximum size of a contract's code, in bytes.
    pub fn code_limit_bytes(&self) -> u32 {
        self.code_bytes.unwrap_or(DEFAULT_CODE_BYTES)
    }

    /// Sets the maximum size of contract code ([`Self::code_bytes`]). The default size is stored as `None`,
    /// which omits the field from the genesis, so that releases that do not know the field can still read it.
    pub fn set_code_limit_bytes(&mut self, bytes: u32) {
        self.code_bytes = if bytes == DEFAULT_CODE_BYTES { None } else { Some(bytes) };
    }
}

/// The parameters of proof of work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProofOfWork {
    /// The genesis block's target in compact form, which anchors the ASERT difficulty adjustment.
    pub bits: u32,
    /// The easiest target allowed, in compact form.
    pub limit_bits: u32,
    /// The intended time between blocks, in seconds.
    pub spacing_seconds: u32,
    /// The half-life of the ASERT difficulty adjustment, in seconds.
    pub half_life_seconds: u32,
    /// The maximum number of seconds by which a header's timestamp may be ahead of the local clock.
    pub future_limit_seconds: u32,
    /// The block reward before the first halving, in wei.
    #[serde(with = "decimal")]
    pub reward: u128,
    /// The number of blocks between halvings of the reward.
    pub halving_interval: u64,
    /// The number of confirmations after which a block is treated as irreversible (settled), and its mining
    /// reward becomes spendable.
    pub settled_depth: u64,
    /// True if a block's timestamp must not be earlier than its parent's. If false, the timestamp is only
    /// compared with the median time of recent blocks.
    ///
    /// A false value is not serialised, so networks that predate this field keep their genesis hash.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub monotonic_time: bool,
    /// True if the difficulty adjustment counts at most [`ProofOfWork::counted_gap_seconds`] between two blocks,
    /// so that a pause leaves no backlog of cheap blocks. The rule requires `monotonic_time`.
    ///
    /// A false value is not serialised, so networks that predate this field keep their genesis hash.
    #[serde(default, skip_serializing_if = "std::ops::Not::not", serialize_with = "named::forgive_pauses")]
    pub forgive_pauses: bool,
}

impl ProofOfWork {
    /// Returns the default proof-of-work parameters for a new network, with the initial target `bits`.
    ///
    /// `monotonic_time` and `forgive_pauses` are enabled only if `ordering` is proof of work. Other protocols
    /// ignore those rules, and leaving them off keeps the genesis readable by releases that do not know them.
    pub fn of_new_network(ordering: Ordering, bits: u32) -> Self {
        let is_mined = !ordering.has_committee();
        Self { monotonic_time: is_mined, forgive_pauses: is_mined, ..Self::testnet(bits) }
    }

    /// Returns the default proof-of-work parameters of a test network with the initial target `bits`. The
    /// rules `monotonic_time` and `forgive_pauses` are off.
    pub fn testnet(bits: u32) -> Self {
        Self {
            bits,
            limit_bits: 0x207f_ffff,
            spacing_seconds: 2,
            half_life_seconds: 8,
            future_limit_seconds: 5,
            reward: 5 * SYN,
            halving_interval: 1_000_000,
            settled_depth: 100,
            monotonic_time: false,
            forgive_pauses: false,
        }
    }

    /// Returns the longest gap between two blocks that the difficulty adjustment counts, or `None` if it counts
    /// every gap in full.
    ///
    /// The limit is one half-life, but at least 20 block intervals, which an ordinary gap never reaches by chance.
    pub fn counted_gap_seconds(&self) -> Option<u32> {
        self.forgive_pauses.then(|| self.half_life_seconds.max(self.spacing_seconds.saturating_mul(20)))
    }

    /// Returns the reward of the block at `height`, in wei. The genesis block has no reward.
    pub fn reward_at(&self, height: u64) -> U256 {
        if height == 0 {
            return U256::ZERO;
        }
        let halvings = (height - 1) / self.halving_interval;
        let shifted = if halvings < 128 { self.reward >> halvings } else { 0 };
        U256::from(shifted)
    }
}

impl Default for Fees {
    fn default() -> Self {
        Self {
            initial_base_fee: GWEI as u64,
            base_fee_floor: GWEI as u64,
            target_gas_per_second: 50_000_000,
            period_ms: 2_000,
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            block_gas: Gas(100_000_000),
            block_bytes: 4 * 1024 * 1024,
            block_transactions: 10_000,
            transaction_gas: None,
            code_bytes: None,
        }
    }
}

/// The reason why a genesis document was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GenesisError {
    /// The document is not valid JSON, or has missing, unknown or mistyped fields.
    #[error("genesis.json: {0}")]
    Json(String),
    /// A field has a value that is not allowed.
    #[error("genesis.json: {field}: {problem}")]
    Value {
        /// The path of the invalid field, such as `limits.block_gas`.
        field: &'static str,
        /// A description of the problem and of the allowed values.
        problem: String,
    },
}

impl Genesis {
    /// Parses and validates a JSON genesis document.
    ///
    /// # Errors
    /// Fails with a [`GenesisError`] that names the invalid field.
    pub fn from_json(text: &str) -> Result<Self, GenesisError> {
        let genesis: Self =
            serde_json::from_str(text).map_err(|error| GenesisError::Json(error.to_string()))?;
        genesis.check()?;
        Ok(genesis)
    }

    /// Returns the genesis document as indented JSON.
    pub fn to_json(&self) -> String {
        serde_json::to_string_pretty(self).expect("a genesis always serializes")
    }

    /// Returns the genesis hash, which identifies the network.
    pub fn hash(&self) -> B256 {
        self.left_out
            .as_ref()
            .map_or_else(|| sha256(&[GENESIS_TAG, &codec::encode(self)]), |left_out| left_out.hash)
    }

    /// Returns the schedule of EVM forks.
    pub fn forks(&self) -> Forks {
        Forks::beginning_with(self.fork)
    }

    /// Returns true if the rule `payment_names` applies from the first block. Otherwise a committee may still have
    /// enabled the rule later.
    pub fn has_payment_names(&self) -> bool {
        self.payment_names
    }

    /// Returns the sum of all initial balances, in wei.
    pub fn supply(&self) -> U256 {
        let left_out = self.left_out.as_ref().map_or(U256::ZERO, |left_out| left_out.supply);
        self.alloc.values().fold(left_out, |sum, balance| sum.saturating_add(*balance))
    }

    /// Returns the first block's base fee, in wei per gas.
    pub fn initial_base_fee(&self) -> u128 {
        if self.consortium.free { 0 } else { self.fees.initial_base_fee.into() }
    }

    /// Returns the genesis from which tests and benchmarks derive theirs: a proof-of-work test network at the lowest
    /// difficulty, without accounts or optional rules. Some tests compare fixed hashes, so the values must not change.
    #[doc(hidden)]
    pub fn for_tests() -> Self {
        Self {
            chain_id: 7,
            salt: B256::repeat_byte(3),
            time: UnixMillis(1_700_000_000_000),
            ordering: Ordering::Pow,
            ethereum_transactions: false,
            members: Vec::new(),
            alloc: BTreeMap::new(),
            fees: Fees::default(),
            limits: Limits::default(),
            pow: ProofOfWork::testnet(0x207f_ffff),
            testnet: true,
            fork: ForkName::default(),
            unprotected_transactions: false,
            contracts: BTreeMap::new(),
            consortium: Consortium::default(),
            payment_names: false,
            left_out: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::address::format_address;

    fn sample() -> Genesis {
        Genesis {
            salt: B256::repeat_byte(1),
            alloc: [(Address::repeat_byte(2), U256::from(SYN))].into(),
            pow: ProofOfWork::testnet(0x1f00_ffff),
            ..Genesis::for_tests()
        }
    }

    #[test]
    fn golden_hash_of_a_genesis() {
        assert_eq!(
            sample().hash().to_string(),
            "0xaa492534d1a3a7f0b04637801af12bd91ceed8df6eeee3c6161ba89d47d11174"
        );
    }

    #[test]
    fn a_genesis_of_the_first_release_keeps_its_hash_and_new_rules_change_it() {
        let text = sample().to_json();
        assert!(!text.contains("monotonic_time"), "older nodes read it");
        let old = Genesis::from_json(&text).expect("valid");
        assert!(!old.pow.monotonic_time);
        assert_eq!(old.hash(), sample().hash());
        let pow = ProofOfWork::of_new_network(Ordering::Pow, 0x1f00_ffff);
        let new = Genesis { pow, ..sample() };
        assert!(new.pow.monotonic_time);
        assert_ne!(new.hash(), old.hash());
        assert_eq!(Genesis::from_json(&new.to_json()).as_ref(), Ok(&new));
        for ordering in Ordering::ALL.into_iter().filter(|ordering| ordering.has_committee()) {
            assert!(
                !ProofOfWork::of_new_network(ordering, 1).monotonic_time,
                "committees have no use for it"
            );
        }
    }

    #[test]
    fn only_new_mined_networks_forgive_pauses_and_only_with_monotonic_time() {
        let with = |pow| Genesis { pow, ..sample() };
        let new = ProofOfWork::of_new_network(Ordering::Pow, 0x1f00_ffff);
        let released = with(ProofOfWork { forgive_pauses: false, ..new.clone() });
        assert!(!released.to_json().contains("forgive_pauses"), "older nodes read it");
        assert_ne!(with(new.clone()).hash(), released.hash());
        assert!(!ProofOfWork::of_new_network(Ordering::Pbft, 1).forgive_pauses);

        assert_eq!(released.pow.counted_gap_seconds(), None);
        assert_eq!(new.counted_gap_seconds(), Some(40));
        assert_eq!(
            ProofOfWork { half_life_seconds: 3_600, ..new.clone() }.counted_gap_seconds(),
            Some(3_600)
        );

        let text = with(ProofOfWork { monotonic_time: false, ..new }).to_json();
        let error = Genesis::from_json(&text).expect_err("the rules conflict").to_string();
        assert!(error.contains("pow.forgive_pauses") && error.contains("monotonic_time"), "{error}");
    }

    #[test]
    fn allowing_ethereum_transactions_changes_the_genesis_hash() {
        let old = sample();
        assert!(!old.to_json().contains("ethereum"), "older nodes read it");
        let new = Genesis { ethereum_transactions: true, ..sample() };
        assert_eq!(Genesis::from_json(&new.to_json()).as_ref(), Ok(&new));
        // Each rule alone adds a byte of the same value: it is the place that tells them apart.
        let pow = ProofOfWork { monotonic_time: true, ..sample().pow };
        let monotonic = Genesis { pow, ..sample() };
        assert_ne!(new.hash(), old.hash());
        assert_ne!(new.hash(), monotonic.hash());
    }

    #[test]
    fn each_contract_rule_changes_the_genesis_hash_and_is_omitted_when_unset() {
        let old = Genesis { ethereum_transactions: true, ..sample() };
        for field in ["fork", "unprotected", "contracts", "transaction_gas", "code_bytes"] {
            assert!(!old.to_json().contains(field), "older nodes read it");
        }
        let named = old.to_json().replacen('{', r#"{"fork": "cancun","#, 1);
        assert_eq!(Genesis::from_json(&named).expect("valid").hash(), old.hash());
        let storage = [(B256::ZERO, B256::repeat_byte(1))].into();
        let contracts = [(CREATE2_DEPLOYER, Contract { storage, ..Contract::create2_deployer() })].into();
        let limits = Limits { transaction_gas: Some(Gas(1 << 24)), ..Limits::default() };
        let fork = ForkName::Osaka;
        let unprotected_transactions = true;
        let all = Genesis { fork, unprotected_transactions, contracts, limits, ..old.clone() };
        let each = [
            Genesis { fork, ..old.clone() },
            Genesis { unprotected_transactions, ..old.clone() },
            Genesis { contracts: all.contracts.clone(), ..old.clone() },
            Genesis { limits: all.limits.clone(), ..old.clone() },
            all.clone(),
            old,
        ];
        for genesis in &each {
            assert_eq!(Genesis::from_json(&genesis.to_json()).as_ref(), Ok(genesis));
        }
        assert_eq!(
            each.iter().map(Genesis::hash).collect::<std::collections::BTreeSet<_>>().len(),
            each.len()
        );
        assert_eq!(
            all.hash().to_string(),
            "0x5101820292e722c23a27839ac82f29e70795127d5c338ec6a362b4442d0d8c1a"
        );
    }

    #[test]
    fn payment_names_change_the_genesis_hash_only_when_they_are_on() {
        let old = sample().to_json();
        assert!(!old.contains("payment_names"), "older nodes read it");
        assert!(!Genesis::from_json(&old).expect("valid").has_payment_names());

        let new = Genesis { payment_names: true, ..sample() };
        assert_ne!(new.hash(), sample().hash());
        assert_ne!(new.hash(), Genesis { unprotected_transactions: true, ..sample() }.hash());
        assert_eq!(Genesis::from_json(&new.to_json()), Ok(new));
    }

    #[test]
    fn only_a_raised_code_limit_changes_the_genesis_hash() {
        let mut genesis = sample();
        genesis.limits.set_code_limit_bytes(24_576);
        assert_eq!(genesis.hash(), sample().hash());
        genesis.limits.set_code_limit_bytes(24_577);
        assert_ne!(genesis.hash(), sample().hash());
        assert_eq!(Genesis::from_json(&genesis.to_json()), Ok(genesis));
    }

    #[test]
    fn contracts_in_a_genesis_follow_its_code_limit() {
        let mut genesis = sample();
        let contract = Contract { code: vec![0; 40_000].into(), ..Contract::default() };
        genesis.contracts.insert(Address::repeat_byte(0x11), contract);
        genesis.limits.code_bytes = Some(40_000);
        assert_eq!(genesis.check(), Ok(()));
        genesis.limits.code_bytes = Some(39_999);
        let error = genesis.check().expect_err("one byte too long").to_string();
        assert!(error.contains("code_bytes") && error.contains("39999"), "{error}");
    }

    #[test]
    fn contracts_that_the_ledger_cannot_hold_are_refused_by_address() {
        let address = Address::repeat_byte(0x11);
        let plain = Contract::create2_deployer();
        let storage = [(B256::ZERO, B256::repeat_byte(1))].into();
        for (address, contract) in [
            (crate::committee::COMMITTEE_ADDRESS, plain.clone()),
            (address, Contract { code: vec![0; 24_577].into(), ..plain.clone() }),
            (address, Contract { nonce: u64::MAX, ..plain }),
            (address, Contract { storage, ..Contract::default() }),
        ] {
            let refused = Genesis { contracts: [(address, contract)].into(), ..sample() }.check();
            assert!(refused.expect_err("refused").to_string().contains(&format_address(&address)));
        }
        let twice = format!(r#"{{"contracts": {{"{address}": {{}}, "{address}": {{}}}},"#);
        let refused = Genesis::from_json(&sample().to_json().replacen('{', &twice, 1));
        assert!(refused.expect_err("refused").to_string().contains("listed twice"));
    }

    #[test]
    fn duplicate_accounts_and_amounts_without_digits_are_rejected_by_name() {
        const ACCOUNT: &str = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed";
        let read = |entries: &str| {
            let json =
                serde_json::to_string(&Genesis { alloc: BTreeMap::new(), ..sample() }).expect("serializes");
            Genesis::from_json(&json.replace("\"alloc\":{}", &format!("\"alloc\":{{{entries}}}")))
        };
        let lower = ACCOUNT.to_lowercase();
        let one = read(&format!(r#""{ACCOUNT}": "12""#)).expect("an account and its balance");
        assert_eq!(one.supply(), U256::from(12));
        let refused = [
            format!(r#""{ACCOUNT}": "12", "{ACCOUNT}": "1""#),
            format!(r#""{ACCOUNT}": "12", "{lower}": "12""#),
            format!(r#""{ACCOUNT}": """#),
            format!(r#""{ACCOUNT}": "_""#),
            format!(r#""{ACCOUNT}": " ""#),
            format!(r#""{ACCOUNT}": "1,000""#),
            format!(r#""{ACCOUNT}": 12"#),
        ];
        for entries in refused {
            let error = read(&entries).expect_err(&entries).to_string();
            assert!(error.to_lowercase().contains(&lower), "{entries}: {error}");
        }
    }

    #[test]
    fn the_genesis_hash_does_not_depend_on_json_formatting() {
        let text = sample().to_json();
        let compact = serde_json::to_string(&sample()).expect("serializes");
        assert_ne!(text, compact);
        let read = Genesis::from_json(&compact).expect("valid");
        assert_eq!(read.hash(), Genesis::from_json(&text).expect("valid").hash());
        assert_eq!(read, sample());
    }

    #[test]
    fn impossible_values_are_refused_by_name() {
        type Spoil = fn(&mut Genesis);
        let cases: [(Spoil, &str); 10] = [
            (|genesis| genesis.limits.code_bytes = Some(24_575), "limits.code_bytes"),
            (|genesis| genesis.limits.code_bytes = Some(65_537), "limits.code_bytes"),
            (|genesis| genesis.limits.transaction_gas = Some(Gas(100_000_001)), "limits.transaction_gas"),
            (|genesis| genesis.unprotected_transactions = true, "unprotected_transactions"),
            (|genesis| genesis.chain_id = 0, "chain_id"),
            (|genesis| genesis.alloc = [(Address::ZERO, U256::from(1) << 128)].into(), "alloc"),
            (|genesis| genesis.fees.period_ms = 0, "fees.period_ms"),
            (|genesis| genesis.limits.block_gas = Gas(0), "limits.block_gas"),
            (|genesis| genesis.pow.spacing_seconds = 0, "pow.spacing_seconds"),
            (|genesis| genesis.pow.halving_interval = 0, "pow.halving_interval"),
        ];
        for (spoil, expected) in cases {
            let mut genesis = sample();
            spoil(&mut genesis);
            assert_matches!(genesis.check(), Err(GenesisError::Value { field, .. }) if field == expected);
        }
        assert_matches!(Genesis::from_json("{}"), Err(GenesisError::Json(_)));
        let unknown = sample().to_json().replacen("chain_id", "chainid", 1);
        assert_matches!(Genesis::from_json(&unknown), Err(GenesisError::Json(_)));
    }

    #[test]
    fn cry_6_the_reward_halves_and_ends() {
        let pow = ProofOfWork::testnet(0x1f00_ffff);
        assert_eq!(pow.reward_at(0), U256::ZERO);
        assert_eq!(pow.reward_at(1), U256::from(5 * SYN));
        assert_eq!(pow.reward_at(1_000_000), U256::from(5 * SYN));
        assert_eq!(pow.reward_at(1_000_001), U256::from(5 * SYN / 2));
        assert_eq!(pow.reward_at(u64::MAX), U256::ZERO);
    }
}

//! Signs with the well-known development accounts of Hardhat and anvil. A node does so only on a test
//! network, and by default only if it listens on loopback.
//!
//! The keys are public, and only test networks fund these accounts. Any other node has no [`TestAccounts`],
//! and therefore holds no account keys.
//!
//! `eth_sendTransaction` fills in a missing nonce, gas price and gas limit, and concurrent requests get
//! consecutive nonces. Under a committee, the method returns when the transaction is in a block, or after 4
//! seconds. Under proof of work, it returns immediately.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use alloy_primitives::{Address, B256, Bytes, eip191_hash_message, hex};
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use synod_api::types::{ApiError, BlockReference, ErrorCode};
use synod_types::ethereum::{EthereumKey, EthereumRequest, EthereumSignature};
use synod_types::{Gas, TransactionId};
use tokio::sync::Mutex;

use super::accounts::pending_nonce;
use super::calls::estimate;
use super::request::Unsigned;
use super::submit::{submit, wait_for_receipt};
use super::typed_data;
use crate::rpc::backend::{Backend, Simulation};
use crate::rpc::caller::Lane;
use crate::rpc::context::{Answer, Call, Context, Steps, json};

/// How long `eth_sendTransaction` waits for the transaction to reach a block before it returns the hash
/// anyway. Under proof of work, it does not wait.
pub(super) const WAIT: Duration = Duration::from_secs(4);

/// The first ten keys derived from the recovery phrase "test test test test test test test test test test
/// test junk", in the order of their addresses in [`synod_types::test_accounts::WELL_KNOWN`].
pub const WELL_KNOWN_KEYS: [[u8; 32]; 10] = [
    hex!("ac0974bec39a17e36ba4a6b4d238ff944bacb478cbed5efcae784d7bf4f2ff80"),
    hex!("59c6995e998f97a5a0044966f0945389dc9e86dae88c7a8412f4603b6b78690d"),
    hex!("5de4111afa1a4b94908f83103eb1f1706367c2e68ca870fc3fb9a804cdab365a"),
    hex!("7c852118294e51e653712a81e05800f419141751be58f605c371e15141b007a6"),
    hex!("47e179ec197488593b187f80a00eb0da91f1b9d0b13f8733639f19c30a34926a"),
    hex!("8b3a350cf5c34c9194ca85829a2df0ec3153be0318b5e2d3348e872092edffba"),
    hex!("92db14e403b83dfe3df233f83dfa3a0d7096f21ca9b0d6d6b8d88b2b4ec1564e"),
    hex!("4bbbf85ce3377467afe5d46f804f221813b2bb87f24d81f60f1fcdbf7cbf4356"),
    hex!("dbda1821b80551c9d65939329250298aa3472ba22feea921c0cf5d620ea67b97"),
    hex!("2a871d0798f97d79848a013d4936a73bf4cc922c825d33c1cf7073dff6d409c6"),
];

/// The next ten keys of that phrase. Hardhat Network has twenty accounts, and so has a network with test controls.
const FURTHER_KEYS: [[u8; 32]; 10] = [
    hex!("f214f2b2cd398c806f84e317254e0f0b801d0643303237d97a22a48e01628897"),
    hex!("701b615bbdfb9de65240bc28bd21bbc0d996645a3dd57e7b12bc2bdf6f192c82"),
    hex!("a267530f49f8280200edf313ee7af6b827f2a8bce2897751d06a843f644967b1"),
    hex!("47c99abed3324a2707c28affff1267e45918ec8c3f20b8aa892e8b065d2942dd"),
    hex!("c526ee95bf44d8fc405a158bb884d9d1238d99f0612e9f33d006bb0789009aaa"),
    hex!("8166f546bab6da521a8369cab06c5d2b9e46670292d85c875ee9ec20e84ffb61"),
    hex!("ea6c44ac03bff858b476bba40716402b03e41b8e97e276d1baec7c37d42484a0"),
    hex!("689af8efa8c651a91ad287602527f3af2fe9f6501a7ac4b061667b5a93e037fd"),
    hex!("de9be858da4a475276426320d5e9262ecfc3ba460bfac56360bfa6c4c28b4ee0"),
    hex!("df57089febbacf7ba0bc227dafbffa9fc08a93fdc68e1e42411a14efcf23656e"),
];

/// Returns the keys of Hardhat Network's twenty accounts.
pub fn hardhat_keys() -> impl Iterator<Item = EthereumKey> {
    let keys = WELL_KNOWN_KEYS.iter().chain(&FURTHER_KEYS);
    keys.map(|bytes| EthereumKey::from_bytes(bytes).expect("the keys are valid"))
}

/// The well-known development accounts, in the order in which `eth_accounts` returns them.
#[derive(Debug)]
pub(in crate::rpc) struct TestAccounts {
    count: usize,
    /// The keys are derived at their first use, because a test suite restarts its nodes at every revert.
    accounts: OnceLock<Vec<TestAccount>>,
}

#[derive(Debug)]
struct TestAccount {
    key: EthereumKey,
    /// A lock held from choosing a nonce until the transaction is in the mempool, so that concurrent calls
    /// get consecutive nonces.
    sending: Mutex<()>,
}

impl TestAccounts {
    pub(in crate::rpc) fn new(has_test_controls: bool) -> Self {
        let count = WELL_KNOWN_KEYS.len() + if has_test_controls { FURTHER_KEYS.len() } else { 0 };
        Self { count, accounts: OnceLock::new() }
    }

    fn all(&self) -> &[TestAccount] {
        let account = |key| TestAccount { key, sending: Mutex::new(()) };
        self.accounts.get_or_init(|| hardhat_keys().take(self.count).map(account).collect())
    }
}

pub(super) async fn accounts(call: Call<'_>) -> Answer {
    let accounts = call.into_context()?.test_accounts.iter().flat_map(TestAccounts::all);
    Ok(json(&accounts.map(|account| account.key.address()).collect::<Vec<_>>()))
}

/// Handles `eth_sendTransaction`. In a network with a committee it waits for inclusion, because scripts read
/// the state immediately afterwards.
pub(super) async fn send_transaction(mut call: Call<'_>) -> Answer {
    let request: Unsigned = call.arguments.required()?;
    let steps = call.into_steps()?;
    let watched = steps.context.failed_calls.is_recording().then(|| request.clone());
    let sent = sign_and_submit(&steps, request).await;
    if let (Err(refusal), Some(request)) = (&sent, watched) {
        // The client needs the reason why sending failed, and not why recording did.
        let _ = record_failure(&steps, request, refusal.clone()).await;
    }
    let id = sent?;
    if steps.context.backend.has_committee() {
        // The transaction was accepted, so return its hash even if the wait for the receipt fails.
        let _late = wait_for_receipt(&steps, id, WAIT).await;
    }
    Ok(json(&id))
}

async fn record_failure(steps: &Steps<'_>, request: Unsigned, refusal: ApiError) -> Result<(), ApiError> {
    let simulation = request.into_simulation(None, None)?;
    let failed_calls = Arc::clone(&steps.context.failed_calls);
    let record = move |backend: &dyn Backend| {
        failed_calls.record("eth_sendTransaction", backend, &simulation, &refusal);
        Ok(())
    };
    steps.run_on(Lane::Executions, record).await
}

async fn sign_and_submit(steps: &Steps<'_>, request: Unsigned) -> Result<TransactionId, ApiError> {
    let account = find_test_account(steps.context, request.sender())?;
    let _sending = account.sending.lock().await;
    let key = account.key.clone();
    let transaction = fill_missing_fields(steps, request, key.address()).await?;
    submit(steps, heap_bytes(&transaction), move || Ok(transaction.sign(&key))).await
}

/// Returns the memory that a transaction's fields of variable length use, in bytes.
fn heap_bytes(transaction: &EthereumRequest) -> usize {
    let access_list =
        transaction.access_list.iter().map(|item| size_of_val(item) + size_of_val(&*item.slots));
    transaction.data.len() + access_list.sum::<usize>() + size_of_val(&*transaction.authorizations)
}

/// Handles `eth_signTransaction`, which returns the encoded signed transaction.
pub(super) async fn sign_transaction(mut call: Call<'_>) -> Answer {
    let request: Unsigned = call.arguments.required()?;
    let steps = call.into_steps()?;
    let key = &find_test_account(steps.context, request.sender())?.key;
    Ok(json(fill_missing_fields(&steps, request, key.address()).await?.sign(key).raw()))
}

/// Fills in the nonce, the prices and the gas limit where they are missing.
async fn fill_missing_fields(
    steps: &Steps<'_>,
    request: Unsigned,
    sender: Address,
) -> Result<EthereumRequest, ApiError> {
    let mut simulation = request.clone().into_simulation(None, None)?;
    let nonce = match simulation.call.nonce {
        Some(nonce) => nonce,
        None => pending_nonce(steps, sender).await?,
    };
    simulation.call.nonce = Some(nonce);
    let backend = &steps.context.backend;
    let mut transaction = request.into_transaction(backend.chain().id, nonce, &backend.fees())?;
    if simulation.call.gas_limit.is_none() {
        transaction.gas_limit = steps
            .run_on(Lane::Executions, move |backend| estimate_gas_with_margin(backend, &simulation))
            .await?;
    }
    Ok(transaction)
}

/// Returns the gas estimate plus 20 %, because the state may change before the transaction runs. A plain
/// transfer gets no margin.
fn estimate_gas_with_margin(backend: &dyn Backend, simulation: &Simulation) -> Result<Gas, ApiError> {
    let needed = estimate(backend, simulation)?;
    if needed == synod_vm::gas::TRANSACTION {
        return Ok(Gas(needed));
    }
    let block_gas = backend.block_head(BlockReference::Latest)?.commitment.gas_limit;
    Ok(Gas(needed.saturating_add(needed / 5)).min(backend.fees().transaction_gas.unwrap_or(block_gas)))
}

/// Signs a message with EIP-191's prefix.
pub(super) async fn sign(mut call: Call<'_>) -> Answer {
    let address = call.arguments.required()?;
    let message = call.arguments.bytes()?;
    Ok(json(&signature(
        &find_test_account(call.into_context()?, Some(address))?.key,
        &eip191_hash_message(message),
    )))
}

/// Handles `personal_sign`, which is `eth_sign` with the parameters swapped. As in wallets, a message that is
/// not hex is signed as text.
pub(super) async fn personal_sign(mut call: Call<'_>) -> Answer {
    let message: String = call.arguments.required()?;
    let address = call.arguments.required()?;
    call.arguments.optional::<IgnoredAny>()?;
    let bytes = message.strip_prefix("0x").and_then(|digits| hex::decode(digits).ok());
    let hash = eip191_hash_message(bytes.unwrap_or_else(|| message.into_bytes()));
    Ok(json(&signature(&find_test_account(call.into_context()?, Some(address))?.key, &hash)))
}

pub(super) async fn sign_typed_data(mut call: Call<'_>) -> Answer {
    let address = call.arguments.required()?;
    let data: Box<RawValue> = call.arguments.required()?;
    let steps = call.into_steps()?;
    let key = find_test_account(steps.context, Some(address))?.key.clone();
    steps
        .run_on(Lane::Executions, move |_| Ok(json(&signature(&key, &typed_data::signing_hash(&data)?))))
        .await
}

/// Signs a hash, and returns the 65 bytes `r`, `s` and `v`, where `v` is 27 or 28.
fn signature(key: &EthereumKey, hash: &B256) -> Bytes {
    let EthereumSignature { r, s, is_odd } = key.sign(hash);
    [&r[..], &s[..], &[27 + u8::from(is_odd)]].concat().into()
}

fn find_test_account(context: &Context, address: Option<Address>) -> Result<&TestAccount, ApiError> {
    let elsewhere = "sign in MetaMask, with cast --private-key, or with hardhat's `accounts`; then eth_sendRawTransaction";
    let Some(accounts) = &context.test_accounts else {
        let sentence = "this node holds no keys: it takes transactions that a wallet signed";
        return Err(ApiError::new(ErrorCode::Unavailable, sentence).hint(elsewhere));
    };
    accounts.all().iter().find(|account| Some(account.key.address()) == address).ok_or_else(|| {
        let sentence = "unknown account: this node signs only for the accounts of eth_accounts";
        ApiError::new(ErrorCode::Unavailable, sentence).hint(format!("name one of them, or {elsewhere}"))
    })
}

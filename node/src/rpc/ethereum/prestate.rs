//! Serialises the state that a transaction accessed, in the format of geth's `prestateTracer`.

use std::collections::BTreeMap;

use alloy_primitives::{Address, B256, Bytes, U256};
use serde::{Deserialize, Serialize};
use synod_api::types::{ApiError, ErrorCode};
use synod_vm::tracer::{Accessed, AccessedAccount};
use synod_vm::{AccountDiff, Execution};

use crate::rpc::context::{Answer, json};

/// The maximum total size of the bytecode in one trace, so that its hex form fits in a response. It must
/// stay below the amount of code that the VM reports ([`AccessedAccount::code`]), or a trace could lack code.
const CODE_BYTES: usize = 4 * 1024 * 1024;

/// The `tracerConfig` options of the `prestateTracer`.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct PrestateOptions {
    diff_mode: bool,
    disable_code: bool,
    disable_storage: bool,
}

#[derive(Debug, Default, Serialize)]
struct AccountObject {
    #[serde(skip_serializing_if = "Option::is_none")]
    balance: Option<U256>,
    #[serde(skip_serializing_if = "Option::is_none")]
    nonce: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<Bytes>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    storage: BTreeMap<B256, B256>,
}

/// The result of geth's `prestateTracer` in diff mode, for the accounts that a transaction changed.
///
/// `pre` has their state before the transaction, and omits new accounts. `post` has their changed fields, and
/// omits deleted accounts. Both list only storage slots that changed and are not zero.
#[derive(Debug, Default, Serialize)]
struct Difference {
    pre: BTreeMap<Address, AccountObject>,
    post: BTreeMap<Address, AccountObject>,
}

/// Serialises the accessed accounts as they were before the transaction or, in diff mode, their changes.
///
/// # Errors
/// Fails if the accounts' code exceeds `CODE_BYTES`.
pub(super) fn serialize_prestate(
    execution: &Execution,
    accessed: &Accessed,
    options: PrestateOptions,
) -> Answer {
    let changes = &execution.diff.accounts;
    let is_shown = |address: &Address| !options.diff_mode || changes.contains_key(address);
    let shown = || accessed.accounts.iter().filter(|(address, _)| is_shown(address));
    if !options.disable_code && shown().map(|(_, before)| before.code.len()).sum::<usize>() > CODE_BYTES {
        let refusal =
            ApiError::new(ErrorCode::LimitExceeded, "the trace has more code than fits in one response");
        return Err(refusal.hint("set disableCode in tracerConfig"));
    }
    if !options.diff_mode {
        let is_new = |address: &Address| {
            changes.get(address).is_some_and(|change| change.before.is_none() && change.created)
        };
        let whole = |before: &AccessedAccount| {
            options.account(before, before.slots.iter().map(|(slot, value)| (*slot, *value)))
        };
        let accounts =
            shown().filter(|(address, _)| !is_new(address)).map(|(address, before)| (address, whole(before)));
        return Ok(json(&accounts.collect::<BTreeMap<_, _>>()));
    }
    let mut difference = Difference::default();
    for (address, before) in shown() {
        let change = &changes[address];
        if change.before.is_some() {
            let slots = change.storage.iter().map(|(slot, (before, _))| (*slot, *before));
            difference
                .pre
                .insert(*address, options.account(before, slots.filter(|(_, value)| !value.is_zero())));
        }
        difference.post.extend(options.changed_fields(change, execution).map(|after| (*address, after)));
    }
    Ok(json(&difference))
}

impl PrestateOptions {
    fn account(self, before: &AccessedAccount, slots: impl Iterator<Item = (U256, U256)>) -> AccountObject {
        let account = before.account.unwrap_or_default();
        AccountObject {
            balance: Some(account.balance),
            nonce: Some(account.nonce).filter(|nonce| *nonce > 0),
            code: Some(before.code.clone()).filter(|code| !code.is_empty() && !self.disable_code),
            storage: self.storage(slots),
        }
    }

    fn changed_fields(self, change: &AccountDiff, execution: &Execution) -> Option<AccountObject> {
        let before = change.before.unwrap_or_default();
        let after = change.after?;
        let has_other_code = after.code_hash != before.code_hash && !self.disable_code;
        let slots = change.storage.iter().map(|(slot, (_, after))| (*slot, *after));
        Some(AccountObject {
            balance: Some(after.balance).filter(|balance| *balance != before.balance),
            nonce: Some(after.nonce).filter(|nonce| *nonce != before.nonce),
            code: has_other_code
                .then(|| execution.diff.code.get(&after.code_hash).cloned().unwrap_or_default()),
            storage: self.storage(slots.filter(|(_, value)| !value.is_zero())),
        })
    }

    fn storage(self, slots: impl Iterator<Item = (U256, U256)>) -> BTreeMap<B256, B256> {
        if self.disable_storage {
            return BTreeMap::new();
        }
        slots.map(|(slot, value)| (slot.into(), value.into())).collect()
    }
}

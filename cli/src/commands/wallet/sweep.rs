//! Sends an account's whole balance, for `synod wallet send all` and for the resumption of such a payment.

use synod_client::Checked;
use synod_client::failure::{Failure, Outcome};
use synod_types::amount::format_syn;
use synod_types::{Bytes, U256};
use synod_wallet::names::{Account, Signer};
use synod_wallet::payments::draft::format_syn_and_wei;
use synod_wallet::payments::record::Purpose;

use crate::paying::intent::{Intent, SendOptions, insufficient_funds_failure};
use crate::paying::payment::{Payment, Sent};
use crate::wallet::fees::{TRANSFER_GAS, fetch_suggested_fees, random_salt};

/// A payment of the whole spendable balance minus the fee.
pub(super) struct Sweep<'a> {
    pub(super) signer: &'a Signer,
    pub(super) to: &'a Account,
    pub(super) options: &'a SendOptions,
    /// The highest amount to send, in wei.
    pub(super) limit: U256,
}

impl Sweep<'_> {
    /// Makes or resumes the payment. `gas_for` returns the gas limit for an amount.
    ///
    /// By default the tip is set to the maximum fee. The gas price then does not depend on the base fee, so
    /// the exact fee is known in advance and no refund is left behind.
    pub(super) fn send_or_resume<'a>(
        &self,
        payment: &Payment<'a>,
        gas_for: impl FnOnce(U256) -> Outcome<u64>,
    ) -> Outcome<Sent<'a>> {
        // The amount changes with the balance, so a repeated command is recognised by its request instead.
        let request = Purpose::request_for_all(None, self.to.address);
        if let Some(sent) = payment.resume(self.signer, &request)? {
            return Ok(sent);
        }
        let node = &payment.session.node;
        let from = self.signer.account();
        let flags = &self.options.fees;
        let Checked { value: account, check } = node.checked_account(from.address, false)?;
        let spendable = account.balance.saturating_sub(account.pending_out);
        let seen = fetch_suggested_fees(node)?;
        let salt = random_salt()?;
        let fees_for = |gas: u64| {
            let mut fees = payment.decide_fees(flags, &seen, gas)?;
            fees.max_tip = flags.tip.unwrap_or(fees.max_fee);
            Ok::<_, Failure>(fees.salted(salt, !self.signer.signs_as_ethereum(), seen.next_base_fee))
        };
        let after_fee = |gas: u64| {
            let fee = fees_for(gas)?.max_total_at(seen.next_base_fee);
            spendable.checked_sub(fee).filter(|rest| !rest.is_zero()).ok_or_else(|| {
                let name = from.name_or_address();
                let has = format_syn(spendable);
                let fee = format_syn(fee);
                let message =
                    format!("{name} can spend {has} SYN, and the fee is {fee} SYN: nothing is left to send");
                insufficient_funds_failure(message, &check)
            })
        };
        // The amount and the gas limit depend on each other. Simulate with the largest possible amount, then
        // subtract the real fee.
        let gas = gas_for(after_fee(TRANSFER_GAS)?.min(self.limit))?;
        let value = after_fee(gas)?.min(self.limit);
        let action = if value == self.limit {
            "send all that the account could spend when this payment began"
        } else {
            "send all that the account can spend"
        };
        let intent = Intent {
            signer: self.signer,
            to: Some(self.to),
            value,
            data: &Bytes::new(),
            action: Some(action),
            token: None,
            request: Some(&request),
            fees: Some(fees_for(gas)?),
            question: &format!("Pay all, {}, to {}?", format_syn_and_wei(value), self.to.name_or_address()),
            options: self.options,
        };
        payment.submit_or_resume(&intent, || Ok(gas))
    }
}

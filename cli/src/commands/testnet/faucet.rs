//! `synod testnet faucet`: sends test coins to an account.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::CallRequest;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::amount::{SYN, parse_amount};
use synod_types::test_accounts::{DEV_ACCOUNTS, dev_accounts};
use synod_types::{Bytes, U256};
use synod_wallet::names::Account;
use synod_wallet::names::book::Book;
use synod_wallet::payments::draft::Wei;
use synod_wallet::payments::record::{Call, Reporting};
use synod_wallet::payments::store::Store;

use super::payer::select_dev_account;
use crate::context::{Context, Session};
use crate::paying::dry_run::{DryRun, runs_code};
use crate::paying::intent::{Intent, SendOptions, SingleOptions};
use crate::paying::payment::{Paid, Payment, WaitOptions};
use crate::wallet::fees::{FeeOptions, TRANSFER_GAS};
use crate::wallet::password::PasswordSource;

/// Send test coins to an account
///
/// The coins come from the accounts dev0 to dev9, which every test network funds.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet faucet alice\n  synod testnet faucet 0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266 2500"
)]
pub(crate) struct Faucet {
    /// Recipient's name or address (native or Ethereum)
    #[arg(value_name = "ACCOUNT")]
    to: String,
    /// Amount to send, such as 12.5, 12.5syn or 3gwei
    #[arg(value_parser = parse_amount, allow_negative_numbers = true, default_value = "100")]
    amount: U256,
    /// Make a new payment, even if an earlier identical payment timed out or was interrupted
    #[arg(long)]
    again: bool,
    #[command(flatten)]
    waiting: WaitOptions,
}

impl Faucet {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let session = context.session()?;
        let to = session.names.account(&self.to)?;
        // One extra SYN is more than enough for the fee.
        let needed = self.amount.saturating_add(U256::from(SYN));
        let number = match self.earlier_payer(context, &session, &to)? {
            Some(number) => number,
            None => select_dev_account(&session, 0..DEV_ACCOUNTS, |account| account.balance >= needed)?,
        };
        let signer = session.names.signer(&format!("dev{number}"))?;
        let send =
            SendOptions::confirmed(self.waiting, FeeOptions::default(), PasswordSource::from_file(None));
        let options = SingleOptions { again: self.again, send };
        let payment = options.prepare_payment(context, &session, signer.account().address)?;
        let intent = Intent {
            signer: &signer,
            to: Some(&to),
            value: self.amount,
            data: &Bytes::new(),
            action: None,
            token: None,
            request: None,
            fees: None,
            question: "",
            options: &options.send,
        };
        let mut sent = payment
            .submit_or_resume(&intent, || gas_limit_for(&payment, &signer.account(), &to, self.amount))?;
        let (view, paid) = payment.wait_for_outcome(&mut sent)?;
        let balance = Wei(session.node.account(to.address)?.balance);
        payment.report(&mut sent, &FaucetReport { paid, balance })?;
        match view.receipt {
            Some(receipt) if !receipt.succeeded => Err(Failure::new(
                Exit::Refused,
                codes::TRANSACTION_FAILED,
                "the contract refused the money; the fee was still paid",
            )),
            _ => Ok(()),
        }
    }

    /// Returns the dev account from which an earlier, unfinished faucet command sent the same payment. A
    /// retry must resume that payment from the same account, even if the account's balance is now too low for
    /// a new payment.
    fn earlier_payer(&self, context: &Context, session: &Session, to: &Account) -> Outcome<Option<u8>> {
        let call = Call { to: Some(to.address), value: self.amount, data: Bytes::new() };
        for (number, (_, address)) in (0..).zip(dev_accounts()) {
            let store = Store::read_open_payments(&context.wallet_directory()?, &session.network, address)?;
            let journal = store.journal();
            let candidates = journal.unresolved().filter(|key| !self.again || journal.is_rejected(*key));
            let mut payments = candidates.map(|key| journal.payment(key));
            if payments.any(|payment| payment.call == call && payment.reporting == Reporting::Awaited) {
                return Ok(Some(number));
            }
        }
        Ok(None)
    }
}

/// Returns the gas limit for the payment. A contract runs code when it receives coins, so its gas must be
/// estimated.
fn gas_limit_for(payment: &Payment<'_>, from: &Account, to: &Account, value: U256) -> Outcome<u64> {
    let context = payment.context;
    let session = payment.session;
    if !runs_code(session, to.address)? {
        return Ok(TRANSFER_GAS);
    }
    let book = Book::open(&context.home()?, &session.network).unwrap_or_default();
    let abi = book.at(to.address).and_then(|entry| entry.abi.as_ref());
    let from = Some(from.address);
    let to = Some(to.address);
    let request = CallRequest { from, to, value, ..CallRequest::default() };
    DryRun { context, session, book: &book, abi, force: false }
        .estimate_gas_limit(request, &FeeOptions::default())
}

/// The faucet's payment, and the recipient's new balance.
#[derive(Serialize)]
struct FaucetReport {
    #[serde(flatten)]
    paid: Paid,
    balance: Wei,
}

impl fmt::Display for FaucetReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}\n  balance  {}", self.paid, self.balance)
    }
}

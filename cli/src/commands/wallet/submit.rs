//! `synod wallet submit` sends a transaction that is already signed, and waits for its result.

use std::path::Path;

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::read;
use synod_types::Transaction;
use synod_types::address::format_address;
use synod_wallet::payments::draft::{Draft, TokenPayment, Unsigned};
use synod_wallet::payments::engine::{Settings, Signed};
use synod_wallet::payments::signing;

use crate::context::{Context, Session};
use crate::paying::dry_run::require_successful_simulation;
use crate::paying::hints::Rerun;
use crate::paying::intent::transferred_token;
use crate::paying::payment::{Framing, Payment, Sent, WaitOptions};

/// The maximum input size, in bytes. A transaction has at most 128 KiB, which doubles in hex and doubles
/// again in UTF-16.
const LENGTH_LIMIT: usize = 1024 * 1024;

/// Submit a signed transaction and wait for the result
///
/// Submitting the same transaction again is safe, and only shows its status and when it was executed.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet submit payment.tx\n  synod wallet sign … | synod wallet submit -"
)]
pub(crate) struct Submit {
    /// Signed transaction in hex, a file that contains it, or - for standard input
    transaction: String,
    /// Send even if the transaction fails in a simulation
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    waiting: WaitOptions,
}

impl Submit {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let transaction = decode_transaction(&read_hex_or_file(&self.transaction)?)?;
        let session = context.session()?;
        let (signed, content) = verify_signature(&transaction, &session)?;
        let mut payment = Payment::new(context, &session, content.sender, &self.waiting, Rerun::Resubmits)?;
        // A node that fails here must not stop a submission that other nodes can serve.
        if session.node.account(content.sender).is_ok_and(|account| account.nonce > content.nonce) {
            payment.framing = Framing::Past;
        }
        show_transaction(context, &session, &content)?;
        require_successful_simulation(context, &session, signed.id, &content, self.force)?;
        // This wallet chooses no nonces for an account whose key it lacks, so it keeps no journal for that account.
        let has_key = session.names.signer(&format_address(&content.sender)).is_ok();
        let mut payer = if has_key { payment.lock_and_open_payer()? } else { payment.read_only_payer()? };
        if payer.store.slot(signed.nonce)?.and_then(|slot| slot.inclusion).is_some_and(|known| known.settled)
        {
            payment.framing = Framing::Past;
        }
        let key = payment.submit(&mut payer, signed, None, Settings::default(), None)?;
        payment.wait_and_report(&mut Sent { payer, key })
    }
}

pub(super) fn show_transaction(context: &Context, session: &Session, transaction: &Unsigned) -> Outcome<()> {
    let account = |address| session.names.account(&format_address(&address));
    let from = account(transaction.sender)?;
    let to = transaction.to.map(account).transpose()?;
    let call = transaction.call();
    let token = transferred_token(session, &call);
    context.output.note(Draft {
        network: &session.network,
        from: &from,
        to: to.as_ref(),
        action: None,
        token_payment: TokenPayment::of(&call, token.as_ref(), &session.names)?,
        transaction,
    });
    Ok(())
}

fn read_hex_or_file(argument: &str) -> Outcome<String> {
    // Bare hex of this length is almost certainly a transaction rather than a file name.
    let is_hex = argument.starts_with("0x") || argument.len() > 160 && read::hex(argument).is_ok();
    if is_hex && !Path::new(argument).exists() {
        return Ok(argument.to_owned());
    }
    read::read_input(Path::new(argument), LENGTH_LIMIT).map_err(|error| {
        Failure::from(error)
            .hint("pass a file from `synod wallet sign --out`, 0x hex, or - for standard input")
    })
}

fn decode_transaction(text: &str) -> Outcome<Transaction> {
    let malformed = |problem: String| {
        Failure::usage(codes::MALFORMED, format!("this is not a signed transaction: {problem}"))
            .hint("create a signed transaction with `synod wallet sign`")
    };
    // The output of `sign --json` is accepted, too.
    let json = serde_json::from_str::<serde_json::Value>(&read::json(text)).ok();
    let raw = json.as_ref().and_then(|json| json["raw"].as_str()).unwrap_or(text);
    let bytes = read::hex(raw).map_err(|error| malformed(error.to_string()))?;
    Transaction::from_bytes(&bytes).map_err(|error| malformed(error.to_string()))
}

fn verify_signature(transaction: &Transaction, session: &Session) -> Outcome<(Signed, Unsigned)> {
    signing::verify(&transaction.to_bytes(), &session.network).map_err(|error| {
        Failure::new(
            Exit::Refused,
            codes::BAD_SIGNATURE,
            format!("{error}; this node belongs to {}", session.network.title()),
        )
        .hint("sign it again for this network")
    })
}

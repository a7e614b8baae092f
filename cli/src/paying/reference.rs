//! Finds the transaction that has paid a reference.

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::{Address, TransactionId};
use synod_wallet::payments::payer::Payer;
use synod_wallet::payments::store::Store;

use super::hints::{LIST_UNRESOLVED, failure_with_hint};
use crate::context::{Context, Session};
use crate::output::{escape_and_quote, shell_quote};

/// Returns the id of the transaction with which this wallet has paid `reference`, from the account `from` if given.
///
/// # Errors
/// Fails if no account or several accounts have that reference, or if it is not paid.
pub(crate) fn transaction_of_reference(
    context: &Context,
    session: &Session,
    from: Option<&str>,
    reference: &str,
) -> Outcome<TransactionId> {
    let name = escape_and_quote(reference);
    let sender = payer_of_reference(context, session, from, reference)?;
    // The payment may have been executed after its command had ended.
    let mut payer = Payer::open_read_only(session, &context.wallet_directory()?, sender, &context.output)?;
    payer.synchronise().map_err(failure_with_hint)?;

    let records = payer.store.payments_of_run(reference)?;
    let journal = payer.journal();
    if records.iter().any(|record| journal.record(*record).is_row()) {
        return Err(Failure::usage(
            codes::USAGE,
            format!("{name} is the run of a list, but a proof covers one payment"),
        )
        .hint(format!("pass a row's id, which `synod wallet runs {}` shows", shell_quote(reference))));
    }
    let mut statuses = records.iter().filter_map(|record| record.key()).map(|key| journal.status(key));
    match statuses.find(|status| status.is_paid()).and_then(|status| status.inclusion()) {
        Some(inclusion) => Ok(inclusion.id),
        None => Err(Failure::failed(codes::UNKNOWN_TRANSACTION, format!("the reference {name} is not paid"))
            .hint(LIST_UNRESOLVED)),
    }
}

/// Returns the accounts of this wallet that have used `reference`. With `from`, only that account is searched.
pub(crate) fn payers_of_reference(
    context: &Context,
    session: &Session,
    from: Option<&str>,
    reference: &str,
) -> Outcome<Vec<Address>> {
    let wallet = context.wallet_directory()?;
    let accounts = match from {
        Some(from) => [session.names.account(from)?.address].into(),
        None => Store::accounts(&wallet, &session.network)?,
    };
    let mut payers = Vec::new();
    for account in accounts {
        if Store::read(&wallet, &session.network, account)?.run_named(reference)?.is_some() {
            payers.push(account);
        }
    }
    Ok(payers)
}

fn payer_of_reference(
    context: &Context,
    session: &Session,
    from: Option<&str>,
    reference: &str,
) -> Outcome<Address> {
    let payers = payers_of_reference(context, session, from, reference)?;

    let name = escape_and_quote(reference);
    match payers[..] {
        [payer] => Ok(payer),
        [] => Err(Failure::failed(
            codes::UNKNOWN_TRANSACTION,
            format!("this wallet has no payment with the reference {name}"),
        )
        .hint("pass the transaction's id instead, which `synod wallet history ACCOUNT` shows")),
        _ => Err(Failure::usage(
            codes::SEVERAL_RUNS,
            format!("several accounts have used the reference {name}"),
        )
        .hint("choose the account with --from")),
    }
}

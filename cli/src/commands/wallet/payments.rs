//! `synod wallet payments` lists the wallet's unresolved payments, with advice for each state.

use std::collections::BTreeSet;
use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_types::address::format_address;
use synod_types::{Address, Height, UnixMillis};
use synod_wallet::{PaymentState, UnresolvedPayment};

use super::hints::first_step;
use super::runs::{senders, title};
use crate::context::{Context, Session};
use crate::date;
use crate::failure::Outcome;
use crate::node_flags::with_node_flags;
use crate::output::quoted;
use crate::wallet::asset::Assets;
use crate::wallet::payments::payer::Payer;
use crate::wallet::tokens::Token;

/// List payments that are pending, are still owed, or need your decision
///
/// Also lists payments that were executed after their command had exited. This command submits nothing.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod wallet payments\n  synod wallet payments --from alice")]
pub(crate) struct Payments {
    /// Show only the payments from this account
    #[arg(long, value_name = "ACCOUNT")]
    from: Option<String>,
}

#[derive(Serialize)]
pub(super) struct Listing {
    pub(super) payments: Vec<Row>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) warnings: Vec<String>,
}

#[derive(Serialize)]
pub(super) struct Row {
    id: String,
    state: PaymentState,
    from: String,
    to: Option<String>,
    token: Option<String>,
    amount: String,
    /// `None` if the payment has no nonce yet.
    nonce: Option<u64>,
    row: Option<usize>,
    reference: Option<String>,
    created_at: UnixMillis,
    /// For an ambiguous payment, the id of the transaction that used its nonce. That transaction has the same
    /// recipient, value and data, but was signed outside this wallet or under another name.
    other: Option<String>,
    other_height: Option<Height>,
    #[serde(skip)]
    title: String,
}

impl Payments {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let session = context.session()?;
        let mut payments = Vec::new();
        for sender in senders(context, &session, self.from.as_deref())? {
            let unresolved = read_journal(context, &session, sender)?.unresolved();
            payments.extend(Row::all(&session, sender, &unresolved)?);
        }
        context.output.result(&Listing { payments, warnings: session.node.take_warnings() });
        if let Some(lag) = session.lag() {
            context.output.warning(lag);
        }
        Ok(())
    }
}

/// Reads an account's journal for a listing, and warns if the chain lacks its receipts.
pub(super) fn read_journal<'a>(
    context: &'a Context,
    session: &'a Session,
    sender: Address,
) -> Outcome<Payer<'a>> {
    let mut payer = Payer::reader(session, &context.wallet()?, sender, &context.output)?;
    if let Some(problem) = payer.synchronise_for_listing()? {
        session.node.warn(format!("{}; {}", problem.failure, first_step(&problem).unwrap_or_default()));
    }
    Ok(payer)
}

impl Row {
    pub(super) fn all(
        session: &Session,
        sender: Address,
        payments: &[UnresolvedPayment],
    ) -> Outcome<Vec<Self>> {
        let tokens: BTreeSet<Address> = payments.iter().filter_map(|payment| payment.token).collect();
        let assets = Assets::new(Token::at(session, &Vec::from_iter(tokens))?);
        payments.iter().map(|payment| Self::new(session, &assets, sender, payment.clone())).collect()
    }

    fn new(session: &Session, assets: &Assets, sender: Address, payment: UnresolvedPayment) -> Outcome<Self> {
        let amount = assets.of(payment.token).told(payment.amount);
        let recipient =
            payment.to.map_or_else(|| Ok("a new contract".to_owned()), |to| title(session, to))?;
        Ok(Self {
            id: payment.id.to_string(),
            state: payment.state,
            from: format_address(&sender),
            to: payment.to.as_ref().map(format_address),
            token: payment.token.as_ref().map(format_address),
            amount: payment.amount.to_string(),
            nonce: Some(payment.nonce).filter(|nonce| *nonce != u64::MAX),
            row: payment.row,
            reference: payment.reference,
            created_at: payment.created_at,
            other_height: payment.other_height,
            other: payment.other.map(|id| id.to_string()),
            title: format!("{amount} from {} to {recipient}", title(session, sender)?),
        })
    }
}

/// Returns the display name of a payment state, and advice on how to resolve it.
fn describe(state: PaymentState) -> (&'static str, &'static str) {
    match state {
        PaymentState::Rejected => (
            "rejected",
            "a node may have kept it; repeat its command, or stop it with `synod wallet cancel ID`",
        ),
        PaymentState::Ambiguous => (
            "ambiguous",
            "if the other transaction made it, run `synod wallet resolve ID --paid`; otherwise use \
             --not-paid",
        ),
        PaymentState::Unknown => (
            "unknown",
            "its nonce is used; query a node that has all blocks with --rpc, or decide with `synod wallet \
             resolve ID --paid` or --not-paid",
        ),
        PaymentState::Unreported => (
            "unreported",
            "it is in a block; `synod wallet resume ID` shows the receipt, and `synod wallet resolve --run \
             NAME --paid` confirms a whole run",
        ),
        PaymentState::Unpaid => (
            "unpaid",
            "it is still owed; pay it with `synod wallet resume ID` or by repeating its list, or give it up \
             with `synod wallet cancel ID`",
        ),
        PaymentState::Cancelling => (
            "cancelling",
            "it is given up, but can still execute until its nonce is finally used; if its cancellation is \
             stuck, repeat `synod wallet cancel ID`",
        ),
        PaymentState::Lost => (
            "lost",
            "a rollback has undone it; pay it with `synod wallet resume ID` or by repeating its list, or \
             give it up with `synod wallet cancel ID`",
        ),
        _ => (
            "pending",
            "wait for it with `synod wallet resume ID`, or use `synod wallet bump ID` or `synod wallet \
             cancel ID`",
        ),
    }
}

impl fmt::Display for Listing {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.payments.is_empty() {
            return formatter.write_str("no unresolved payments");
        }
        for row in &self.payments {
            writeln!(formatter, "{:<10} {row}", describe(row.state).0)?;
        }
        let states: BTreeSet<_> = self.payments.iter().map(|row| row.state).collect();
        states
            .into_iter()
            .map(describe)
            .try_for_each(|(name, advice)| write!(formatter, "\n{name}: {}", with_node_flags(advice)))
    }
}

impl fmt::Display for Row {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}, {} UTC", self.title, date::brief(self.created_at))?;
        if let Some(name) = &self.reference {
            write!(formatter, ", {}", quoted(name))?;
        }
        if let Some(row) = self.row {
            write!(formatter, ", row {row}")?;
        }
        write!(formatter, "\n  id       {}", self.id)?;
        self.other
            .iter()
            .zip(self.other_height)
            .try_for_each(|(other, height)| write!(formatter, "\n  other    {other}, in block {height}"))
    }
}

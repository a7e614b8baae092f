//! `synod wallet payments` lists the wallet's unresolved payments, with advice for each state.

use std::collections::BTreeSet;
use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_types::address::format_address;
use synod_types::{Address, UnixMillis};
use synod_wallet::{PaymentState, UnresolvedPayment};

use super::runs::{senders, title};
use crate::context::{Context, Session};
use crate::date;
use crate::failure::Outcome;
use crate::output::quoted;
use crate::wallet::asset::Assets;
use crate::wallet::payments::payer::Payer;
use crate::wallet::payments::store::Store;
use crate::wallet::tokens::Token;

/// List payments that are pending, were rejected, or need your decision
///
/// Also lists payments that were executed after their command had exited. This command does not submit or
/// change anything.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod wallet payments\n  synod wallet payments --from alice")]
pub(crate) struct Payments {
    /// Show only the payments from this account
    #[arg(long, value_name = "ACCOUNT")]
    from: Option<String>,
}

#[derive(Serialize)]
struct Listing {
    payments: Vec<Row>,
}

#[derive(Serialize)]
struct Row {
    id: String,
    state: PaymentState,
    from: String,
    to: Option<String>,
    token: Option<String>,
    amount: String,
    nonce: u64,
    reference: Option<String>,
    created_at: UnixMillis,
    /// For an ambiguous payment, the id of the transaction that used its nonce. That transaction has the same
    /// recipient, value and data, but was signed outside this wallet.
    other: Option<String>,
    #[serde(skip)]
    title: String,
}

impl Payments {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let session = context.session()?;
        let mut payments = Vec::new();
        for sender in senders(context, &session, self.from.as_deref())? {
            let store = Store::read(&context.wallet()?, &session.network, sender)?;
            let unresolved = Payer::reader(&session, store, sender, &context.output).unresolved()?;
            let tokens: BTreeSet<Address> = unresolved.iter().filter_map(|payment| payment.token).collect();
            let assets = Assets::new(Token::at(&session, &Vec::from_iter(tokens))?);
            for payment in unresolved {
                payments.push(Row::new(&session, &assets, sender, payment)?);
            }
        }
        context.output.result(&Listing { payments });
        if let Some(lag) = session.lag() {
            context.output.warning(lag);
        }
        Ok(())
    }
}

impl Row {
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
            nonce: payment.nonce,
            reference: payment.reference,
            created_at: payment.created_at,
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
            "if the other transaction made it, run `synod wallet resolve ID --paid`; otherwise use --not-paid",
        ),
        PaymentState::Unknown => (
            "unknown",
            "its nonce is used; query a node that has all blocks with --rpc, or decide with `synod wallet resolve ID --paid` or --not-paid",
        ),
        PaymentState::Unreported => {
            ("unreported", "it is in a block; repeat its command, without --again, to see the receipt")
        }
        _ => ("pending", "wait for it, or use `synod wallet bump ID` or `synod wallet cancel ID`"),
    }
}

impl fmt::Display for Listing {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.payments.is_empty() {
            return formatter.write_str("no unresolved payments");
        }
        for row in &self.payments {
            let reference =
                row.reference.as_ref().map(|name| format!(", {}", quoted(name))).unwrap_or_default();
            writeln!(
                formatter,
                "{:<10} {}, {} UTC{reference}",
                describe(row.state).0,
                row.title,
                date::brief(row.created_at)
            )?;
            writeln!(formatter, "  id       {}", row.id)?;
            if let Some(other) = &row.other {
                writeln!(formatter, "  other    {other}")?;
            }
        }
        let states: BTreeSet<_> = self.payments.iter().map(|row| row.state).collect();
        states
            .into_iter()
            .map(describe)
            .try_for_each(|(name, advice)| write!(formatter, "\n{name}: {advice}"))
    }
}

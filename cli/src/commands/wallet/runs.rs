//! `synod wallet runs`: lists the runs of `synod wallet pay`, or shows one with its rows.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_types::address::format_address;
use synod_types::{Address, UnixMillis};

use crate::client::Settle;
use crate::context::{Context, Session};
use crate::date;
use crate::failure::{Failure, Outcome};
use crate::output::{briefly, in_quotes, quoted};
use crate::wallet::asset::{Assets, Total, sums};
use crate::wallet::list::journal::{Attempt, Journal, Standing, Taken};
use crate::wallet::list::outcomes;
use crate::wallet::list::runs::is_same_name;
use crate::wallet::names::Account;
use crate::wallet::tokens::Token;

/// List the runs of `wallet pay`, or show one with its rows
///
/// A run holds the rows that were signed in it. After an interruption, its file may have more.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod wallet runs\n  synod wallet runs 2026-04 --from alice")]
pub(crate) struct Runs {
    /// The run to show
    name: Option<String>,
    /// Only the runs of this account
    #[arg(long, value_name = "ACCOUNT")]
    from: Option<String>,
}

#[derive(Serialize)]
struct Listing {
    /// Oldest first.
    runs: Vec<Run>,
}

#[derive(Serialize)]
struct Run {
    name: String,
    from: String,
    began: Option<UnixMillis>,
    /// How many rows have each result.
    results: BTreeMap<&'static str, usize>,
    /// The sums of the paid rows.
    totals: Vec<Total>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    rows: Vec<Row>,
    #[serde(skip)]
    line: String,
}

#[derive(Serialize)]
struct Row {
    row: Option<usize>,
    to: String,
    token: Option<String>,
    amount: String,
    arrived: Option<String>,
    note: String,
    result: &'static str,
    id: String,
    height: Option<u64>,
    #[serde(skip)]
    line: String,
}

impl Runs {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let (session, wallet) = (context.session()?, context.wallet()?);
        let senders = match &self.from {
            Some(from) => vec![session.names.account(from)?.address],
            None => Journal::senders(&wallet, &session.network)?,
        };
        let mut runs = Vec::new();
        for sender in senders {
            let mut journal = Journal::read(&wallet, &session.network, sender)?;
            let nonces = Vec::from_iter(journal.bound().map(|attempt| attempt.nonce));
            outcomes::update(&session.node, &mut journal, &session.node.account(sender).settle()?, &nonces)?;
            runs.extend(self.runs_in(&session, &journal, sender)?);
        }
        if let Some(name) = self.name.filter(|_| runs.is_empty()) {
            return Err(Failure::failed(
                "unknown_run",
                format!("there is no run called {} here", in_quotes(&name)),
            )
            .hint("`synod wallet runs` lists them"));
        }
        runs.sort_by_key(|run| run.began);
        context.output.result(&Listing { runs });
        session.lag().into_iter().for_each(|lag| context.output.warning(lag));
        Ok(())
    }

    fn runs_in(&self, session: &Session, journal: &Journal, sender: Address) -> Outcome<Vec<Run>> {
        let mut all = rows_by_run(journal, sender);
        all.retain(|run, _| self.name.as_ref().is_none_or(|name| is_same_name(name, run)));
        let tokens: BTreeSet<Address> = all.values().flatten().filter_map(|one| one.transfer.token).collect();
        let (assets, from) =
            (Assets::new(Token::at(session, &Vec::from_iter(tokens))?), title(session, sender)?);
        let run = |(name, attempts): (&str, Vec<&Attempt>)| {
            let mut results = BTreeMap::new();
            for attempt in &attempts {
                *results.entry(journal.standing_of(attempt).word()).or_default() += 1;
            }
            let paid = attempts.iter().filter(|one| matches!(journal.standing_of(one), Standing::Paid(_)));
            let paid = sums(paid.map(|one| one.transfer));
            let began = attempts.iter().filter_map(|one| one.origin.time).min();
            let when = began.map(|time| date::brief(time) + " UTC").unwrap_or_default();
            let counts =
                Vec::from_iter(results.iter().map(|(result, rows)| format!("{rows} {result}"))).join(", ");
            let line = format!(
                "{when:<20}  {:<20}  {} from {from}; rows: {counts}",
                quoted(name),
                assets.told(&paid)
            );
            let shown = attempts.iter().filter(|_| self.name.is_some());
            let rows = shown
                .map(|one| Row::new(session, &assets, one, journal.standing_of(one)))
                .collect::<Outcome<_>>()?;
            let (name, from) = (name.to_owned(), format_address(&sender));
            Ok(Run { name, from, began, results, totals: assets.totals(&paid), rows, line })
        };
        all.into_iter().map(run).collect()
    }
}

/// The payments of each run, without the empty ones that filled a nonce. A second try takes the place of the first.
fn rows_by_run(journal: &Journal, sender: Address) -> BTreeMap<&str, Vec<&Attempt>> {
    let (mut runs, mut unmade) = (BTreeMap::<_, Vec<_>>::new(), HashMap::new());
    for attempt in
        journal.payments().filter(|one| one.transfer.to != sender || !one.transfer.amount.is_zero())
    {
        let rows = runs.entry(attempt.origin.run.as_str()).or_default();
        let key = (&attempt.origin.run, attempt.origin.row, attempt.transfer);
        let place = unmade.remove(&key).unwrap_or(rows.len());
        match rows.get_mut(place) {
            Some(first) => *first = attempt,
            None => rows.push(attempt),
        }
        if matches!(journal.standing_of(attempt), Standing::Due | Standing::Failed(_)) {
            unmade.insert(key, place);
        }
    }
    runs
}

impl Row {
    fn new(session: &Session, assets: &Assets, attempt: &Attempt, standing: Standing) -> Outcome<Self> {
        let Attempt { transfer, note, origin, .. } = attempt;
        let (asset, taken, result) = (assets.of(transfer.token), standing.taken(), standing.word());
        let (id, arrived) = (taken.map_or(attempt.id, |taken| taken.id), taken.and_then(Taken::arrived));
        let mut payment = format!("{} to {}", asset.told(transfer.amount), title(session, transfer.to)?);
        if let Some(arrived) = arrived.filter(|arrived| *arrived != transfer.amount) {
            payment += &format!(", of which {} arrived", asset.number(arrived));
        }
        let row = origin.row.map_or_else(|| "?".to_owned(), |row| row.to_string());
        Ok(Self {
            row: origin.row,
            to: format_address(&transfer.to),
            token: transfer.token.as_ref().map(format_address),
            amount: transfer.amount.to_string(),
            arrived: arrived.map(|amount| amount.to_string()),
            note: note.clone(),
            result,
            id: id.to_string(),
            height: taken.map(|taken| taken.height.0),
            line: format!("  row {row:<4} {result:<7}  {payment}  {id}  {}", briefly(note)),
        })
    }
}

fn title(session: &Session, address: Address) -> Outcome<String> {
    Ok(Account { name: session.names.title(address)?, address }.short())
}

impl fmt::Display for Listing {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.runs.is_empty() {
            return formatter
                .write_str("no runs yet; begin one: synod wallet pay FILE --from ACCOUNT --run NAME");
        }
        for run in &self.runs {
            writeln!(formatter, "{}", run.line)?;
            run.rows.iter().try_for_each(|row| writeln!(formatter, "{}", row.line.trim_end()))?;
        }
        Ok(())
    }
}

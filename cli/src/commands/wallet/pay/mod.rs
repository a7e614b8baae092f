//! `synod wallet pay`: pays each row of a table.
//!
//! The steps, in order: read the table; lock the account; find the rows that were paid before; try the others out
//! ([`trials`]); show one [`summary`] and ask; open the key; pay; write the [`results`]; report.

mod results;
mod summary;
mod trials;

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::Args;

use self::results::{Results, ResultsFile};
use self::summary::Summary;
use super::intent::{SendOptions, demand_funds};
use super::payment::{Payment, open};
use crate::client::{Settle, interrupt};
use crate::context::{Context, Session};
use crate::failure::{Exit, Failure, Outcome};
use crate::table::{self, Mark, Reader, Row, Table};
use crate::wallet::accounts;
use crate::wallet::asset::Asset;
use crate::wallet::delivery::Wait;
use crate::wallet::fees::{Fees, TRANSFER_GAS};
use crate::wallet::list::journal::{Journal, Standing, Transfer};
use crate::wallet::list::run::{Run, Terms};
use crate::wallet::list::{Entry, List};
use crate::wallet::names::Signer;

/// The most rows of a list.
const MOST_ROWS: usize = 1_000_000;
/// The longest file that is read; enough for as many rows with notes, in UTF-16.
const FILE_LIMIT: usize = 512 * 1024 * 1024;

/// Pay each row of a table
///
/// Reads a CSV file with the columns to, amount and, if you like, note, as spreadsheets save it. Checks all rows, shows
/// a summary, and asks once. Notes stay in this wallet, for the statement.
///
/// The wallet remembers each payment of a list. After an interruption, or an edit of the file, the same command skips
/// the rows that are paid. Only --again repeats them, as for next month's salaries.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet pay salaries.csv --from alice --dry-run\n  synod wallet pay salaries.csv --from alice --out paid.csv\n  synod wallet pay bonus.csv --from alice --token gold",
    mut_arg("again", |again| again.help("Also pay the rows that an earlier list has paid"))
)]
pub(crate) struct Pay {
    /// The table
    file: PathBuf,
    /// The account that pays: the name or the address of a key in this wallet
    #[arg(long, value_name = "ACCOUNT")]
    from: String,
    /// Pay in this ERC-20 token, in its own unit: a contract's name or address
    #[arg(long, value_name = "TOKEN")]
    token: Option<String>,
    /// The file's decimal mark, if its amounts do not show it
    #[arg(long, value_enum, ignore_case = true, value_name = "MARK")]
    decimal: Option<Mark>,
    /// Stop after the summary, and pay nothing
    #[arg(long)]
    dry_run: bool,
    /// Write each row with its transaction and its result to this CSV file
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Also pay contracts that refuse the money in a trial on the present state
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    options: SendOptions,
}

/// A command with its account and its node.
struct Paying<'a> {
    command: &'a Pay,
    payment: Payment<'a>,
    signer: Signer,
    asset: Asset,
    /// The prices of gas. They hold for the whole list, so that the summary's highest fee is true.
    fees: Fees,
    /// The base fee now.
    base_fee: u128,
    out: Option<ResultsFile>,
}

impl Pay {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let text = table::read_text(&self.file, FILE_LIMIT)?;
        let out = self.out.as_deref().map(|path| ResultsFile::at(path, &self.file)).transpose()?;
        let session = context.session()?;
        let signer = session.names.signer(&self.from)?;
        let asset = Asset::named(&session, self.token.as_deref())?;
        let table = self.read(context, &session, &asset, &text)?;
        let seen = session.node.fees().settle()?;
        let fees = self.options.fees.decide(Some(&seen), TRANSFER_GAS)?;
        let payment = self.options.payment(context, &session, signer.account().address)?;
        Paying { command: &self, payment, signer, asset, fees, base_fee: seen.next_base_fee, out }.run(table)
    }

    fn read(&self, context: &Context, session: &Session, asset: &Asset, text: &str) -> Outcome<Table> {
        let _progress = context.output.progress("reading the rows");
        let (units, resolve) = (asset.units(), |name: &str| Ok(session.names.account(name)?.address));
        let table = Reader::new(&units, self.decimal, MOST_ROWS, &resolve).read(text);
        table.map_err(|failure| failure.at(&self.file.display().to_string()))
    }
}

impl Paying<'_> {
    fn run(&self, Table { rows, mut faults, doubt }: Table) -> Outcome<()> {
        let (context, session, command) = (self.payment.context, self.payment.session, self.command);
        let (wallet, from) = (context.wallet()?, self.signer.account());
        let is_real = !command.dry_run && faults.is_empty();
        let lock = || accounts::lock(&wallet, &session.network, from.address, &session.node, &context.output);
        let _lock = is_real.then(lock).transpose()?;
        let journal =
            if is_real { Journal::open } else { Journal::read }(&wallet, &session.network, from.address)?;
        let mut list = List { entries: rows.into_iter().map(|row| self.entry(row)).collect(), journal };

        let progress = context.output.progress("checking the rows");
        let account = session.node.account(from.address).settle()?;
        let repeated = list.recognise(&session.node, &account, command.options.again)?;
        drop(progress);
        let mut summary = Summary::new(self, &list, &account, repeated, doubt)?;
        // Without enough money every trial fails, and the summary has the better message.
        if summary.shortfall().is_none() {
            self.try_out(&mut list, &mut faults)?;
        }
        faults.demand_none(&command.file.display().to_string())?;
        summary.add_fees(&list, &account);
        self.write_results(&list)?;
        if command.dry_run {
            return summary.print(&list);
        }
        summary.show(&list)?;
        summary.shortfall().map_or(Ok(()), Err)?;
        demand_funds(session, &from, summary.coins_needed(), &account)?;
        let paid = if self.has_work(&list) { self.pay(&mut list, &summary) } else { Ok(()) };
        let written = self.write_results(&list);
        paid.and(written)?;
        self.report(&mut list, repeated)
    }

    fn entry(&self, Row { number, to, amount, note }: Row) -> Entry {
        let transfer = Transfer { token: self.asset.token().map(|token| token.contract.address), to, amount };
        Entry { row: number, transfer, note, gas: self.fees.gas_limit.0, nonce: None, is_skipped: false }
    }

    /// Whether any row is still to be paid, or to be waited for.
    fn has_work(&self, list: &List) -> bool {
        let needs_settling =
            self.command.options.waiting.wait == Wait::Final || self.payment.session.network_has_committee();
        list.entries.iter().any(|entry| match list.standing(entry) {
            Standing::Due | Standing::Pending => true,
            Standing::Paid(taken) | Standing::Failed(taken) => needs_settling && !taken.settled,
            Standing::Unknown => false,
        })
    }

    fn pay(&self, list: &mut List, summary: &Summary<'_>) -> Outcome<()> {
        let (context, session, options) = (self.payment.context, self.payment.session, &self.command.options);
        context.confirm(&summary.question(), session.network.testnet || options.is_confirmed(context))?;
        let key = open(context, &self.signer, &options.password)?;
        interrupt::arm();
        self.payment.delivery().reconcile()?;
        if options.again {
            list.journal.repeat(list.transfers())?;
        }
        let has_fee_flag = options.fees.max_fee.or(options.fees.tip).is_some();
        let terms = Terms {
            session,
            sender: self.signer.account().address,
            key: &key,
            fees: self.fees,
            raise_below: if has_fee_flag { self.fees.max_fee } else { self.base_fee },
            reserved: self.payment.outbox.slots()?.iter().map(|slot| slot.nonce).collect::<BTreeSet<_>>(),
            wait: options.waiting.wait,
            timeout: std::time::Duration::from_secs(options.waiting.timeout),
        };
        let progress = context.output.progress("paying");
        Run::new(terms, list).finish(&progress).map_err(|failure| unfinished(failure, list))
    }

    fn write_results(&self, list: &List) -> Outcome<()> {
        self.out.as_ref().map_or(Ok(()), |out| out.write(self, list))
    }

    fn report(&self, list: &mut List, repeated: usize) -> Outcome<()> {
        let results = Results::new(self, list, repeated);
        self.payment.context.output.result_and_stay(&results)?;
        let verdict = results.verdict();
        // After a failure the user runs the same command again, and its --again must not begin anew.
        if verdict.is_ok() || !self.command.options.again {
            list.journal.finish(list.transfers())?;
        }
        verdict
    }
}

/// Adds to a failure in the middle of a list how far it has come, and how to go on.
fn unfinished(failure: Failure, list: &List) -> Failure {
    let paid = list.entries.iter().filter(|entry| matches!(list.standing(entry), Standing::Paid(_))).count();
    let go_on = "run the same command again to go on (no row is paid twice)";
    let hint = match failure.next_step() {
        Some(step) if failure.exit() != Exit::Failed => format!("{step}; then {go_on}"),
        Some(step) => step.to_owned(),
        None => go_on.to_owned(),
    };
    failure.at(&format!("{paid} of {} rows are paid", list.entries.len())).hint(hint)
}

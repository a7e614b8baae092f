//! `synod wallet pay` makes one payment for each row of a CSV file.
//!
//! The command reads the file, locks the account, and compares the rows with earlier payments. It
//! simulates the rows ([`dry_runs`]), shows a [`summary`] with [`warnings`], and asks for confirmation once. It then decrypts the
//! key, pays, writes the [`results_file`], and reports the [`results`]. `wallet resume --run` does the same with rows
//! from the journal.
//!
//! A dry run makes the same checks as a real run, but only warns about insufficient funds. It never
//! overwrites an `--out` file that holds the results of real payments. [`column_choice`] words the hint for a file with
//! several columns of numbers.

mod column_choice;
mod dry_runs;
mod results;
mod results_file;
mod summary;
mod warnings;

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::Args;
use synod_api::codes;
use synod_api::types::AccountView;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::Address;
use synod_types::address::format_address;
use synod_types::hash::sha256;
use synod_wallet::home::locks::{self, Claim};
use synod_wallet::names::Signer;
use synod_wallet::payments::engine::{Settings, Wait, filler_recipient};
use synod_wallet::payments::error::{PaymentError, Remedy};
use synod_wallet::payments::list::{Entry, List};
use synod_wallet::payments::name::parse_name;
use synod_wallet::payments::record::Status;
use synod_wallet::tables::{self, Faults, Mark, Reader, Table, Tokens, format_row_ranges};
use synod_wallet::tokens::Token;
use synod_wallet::tokens::asset::{Asset, Assets, sum_by_asset};

use self::results::Results;
use self::results_file::ResultsFile;
use self::summary::Summary;
use crate::client::interrupt;
use crate::context::{Context, Session};
use crate::output::{count, escape_and_quote, quote_if_ambiguous};
use crate::paying::hints::{CONTINUE_LIST, Rerun, continue_list_hint, failure_with_hint, step_before_rerun};
use crate::paying::intent::{SendOptions, require_funds};
use crate::paying::payment::Payment;
use crate::recipient::RecipientFlag;
use crate::wallet::fees::{Fees, TRANSFER_GAS, fetch_suggested_fees, random_salt};

/// The run of a dry run without `--run`. No real run can have this name.
const UNNAMED_RUN: &str = "(unnamed)";
/// The maximum number of rows in a payment list.
const MOST_ROWS: usize = 1_000_000;
/// The maximum size of a payment list, in bytes. This is enough for `MOST_ROWS` rows with notes, in UTF-16.
const FILE_LIMIT: usize = 512 * 1024 * 1024;

/// Make a batch of payments from a CSV file
///
/// The file needs the columns `to` and `amount`, and may have a `note` column. The wallet checks all rows,
/// shows a summary, and asks for confirmation once. Notes are not sent to the chain; they appear in this
/// wallet's statements.
///
/// --run names the batch. Each row is paid once per run, from any machine, so after an interruption, repeating the
/// command pays only the remaining rows. A new run name, such as for next month's salaries, pays every row again.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet pay salaries.csv --from alice --run 2026-04 --dry-run\n  synod wallet pay salaries.csv --from alice --run 2026-04 --out paid.csv\n  synod wallet pay bonus.csv --from alice --run bonus-2026 --token gold"
)]
pub(crate) struct Pay {
    /// CSV file with the payments
    file: PathBuf,
    /// Account to pay from (name or address of a key in this wallet)
    #[arg(long, value_name = "ACCOUNT")]
    from: String,
    /// Name of this batch of payments, such as 2026-04; each row is paid only once under this name (optional in a dry run)
    #[arg(long, value_name = "NAME", value_parser = parse_name)]
    run: Option<String>,
    /// Pay in this ERC-20 token (contract name or address); amounts are in tokens, such as 12.5
    #[arg(long, value_name = "TOKEN")]
    token: Option<String>,
    /// Pay the column with this title; needed if several columns hold numbers, or if none is called `amount`
    #[arg(long, value_name = "TITLE")]
    amount_column: Option<String>,
    /// Decimal separator in the file, if it cannot be detected from the amounts
    #[arg(long, value_parser = crate::wallet::values::decimal_mark_parser(), ignore_case = true, value_name = "MARK")]
    decimal: Option<Mark>,
    /// Show the summary without paying anything
    #[arg(long)]
    dry_run: bool,
    /// Write each row's transaction and result to this CSV file; the results of another run are never replaced
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Pay rows even if they fail in a simulation
    #[arg(long)]
    force: bool,
    /// Also pay the rows that were cancelled
    #[arg(long)]
    reopen: bool,
    #[command(flatten)]
    recipient_flag: RecipientFlag,
    #[command(flatten)]
    options: SendOptions,
}

/// The flags that `wallet pay` and `wallet resume --run` have in common.
#[derive(Clone, Copy)]
pub(super) struct ListFlags<'a> {
    pub(super) dry_run: bool,
    pub(super) force: bool,
    pub(super) reopen: bool,
    pub(super) recipient_flag: RecipientFlag,
    pub(super) options: &'a SendOptions,
}

/// A running command that pays a list, with its signer, node session and fees.
struct Paying<'a> {
    command: ListFlags<'a>,
    payment: Payment<'a>,
    signer: Signer,
    assets: Assets,
    /// The token in which all rows are paid, or `None` if the rows are in SYN or in several assets.
    main: Option<Address>,
    /// The gas prices for all payments in the list. They are chosen once, so that the total cannot exceed the
    /// maximum fee that the user confirmed.
    fees: Fees,
    /// The next block's base fee when the command started, in wei per gas.
    base_fee: u128,
    out: Option<ResultsFile>,
}

/// What the command has found while reading a list, apart from its rows.
#[derive(Default)]
struct Reading {
    file: String,
    faults: Faults,
    warnings: Vec<String>,
    ignored: Vec<String>,
    /// True if the amounts come from a file, and were read as whole coins or tokens.
    is_in_whole_units: bool,
}

impl Pay {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        if self.run.is_none() && !self.dry_run {
            let message = "a list needs the name of its run, under which each row is paid only once";
            return Err(Failure::usage(codes::USAGE, message).hint(
                "add --run with a new name, such as --run 2026-04; to continue an earlier list, use the name that \
                 `synod wallet runs` shows",
            ));
        }
        let text = tables::read_text(&self.file, FILE_LIMIT)?;
        let out =
            self.out.as_deref().map(|path| ResultsFile::at_checked_path(path, &self.file)).transpose()?;
        let session = context.session()?;
        session.node.ignore_hints();
        let signer = session.names.signer(&self.from)?;
        let asset = Asset::named(&session, self.token.as_deref())?;
        let (Table { rows, faults, doubt, ignored, is_in_whole_units }, assets) =
            self.read_rows(context, &session, &asset, &text)?;
        let used = BTreeSet::from_iter(rows.iter().map(|row| row.token));
        for token in used.into_iter().filter_map(|token| assets.of(token).token()) {
            context.output.note(token.decimals_line());
        }
        let Self { dry_run, force, reopen, recipient_flag, .. } = self;
        let flags = ListFlags { dry_run, force, reopen, recipient_flag, options: &self.options };
        let paying = Paying { out, ..Paying::new(context, &session, flags, signer, assets)? };
        let file = self.file.display().to_string();
        if rows.is_empty() {
            return faults.demand_none(&file);
        }

        // A dry run or an invalid list pays nothing, so it takes no lock and only reads the journal.
        let is_real = !self.dry_run && faults.is_empty();
        let run = self.run.as_deref().unwrap_or(UNNAMED_RUN);
        let _claim = is_real.then(|| paying.lock_run(run)).transpose()?;
        let payer =
            if is_real { paying.payment.lock_and_open_payer()? } else { paying.payment.read_only_payer()? };
        let list = List::of_file(payer, run, rows)?;
        paying
            .run(list, Reading { file, faults, warnings: Vec::from_iter(doubt), ignored, is_in_whole_units })
    }

    fn read_rows(
        &self,
        context: &Context,
        session: &Session,
        asset: &Asset,
        text: &str,
    ) -> Outcome<(Table, Assets)> {
        let _progress = context.output.progress("reading the rows");
        let units = asset.units();
        let resolve = |name: &str| Ok(session.names.account(name)?.address);
        let find = |text: &str| Token::named(session, text);
        // Token contracts are untrusted code, so their failures must not block a list in another asset.
        let known = Token::in_book_unchecked(session).unwrap_or_default();
        let tokens = Tokens::new(asset.token(), &known, &find);
        let table = Reader::new(&units, self.decimal, MOST_ROWS, &resolve)
            .with_tokens(&tokens)
            .with_amount_column(self.amount_column.as_deref())
            .read(text)
            .map_err(column_choice::with_commands_to_repeat);
        let table = table.map_err(|failure| failure.with_location(&self.file.display().to_string()))?;
        Ok((table, Assets::new(tokens.into_found().into_iter().chain(asset.token().cloned()))))
    }
}

/// Pays the rows that `run` still owes, without their file.
pub(super) fn resume_run(
    context: &Context,
    session: &Session,
    sender: Address,
    run: &str,
    flags: ListFlags<'_>,
) -> Outcome<()> {
    let signer = session.names.signer(&format_address(&sender))?;
    let mut paying = Paying::new(context, session, flags, signer, Assets::new([]))?;
    let _claim = paying.lock_run(run)?;
    let list = List::of_run(paying.payment.lock_and_open_payer()?, run)?;
    if list.entries.is_empty() {
        return Err(Failure::new(Exit::Refused, codes::NOT_OWED, format!("run {} owes no row", quote_if_ambiguous(run)))
            .hint("to pay cancelled rows, repeat the list with --reopen; `synod wallet payments` lists the other payments"));
    }
    let tokens = BTreeSet::from_iter(list.entries.iter().filter_map(|entry| entry.transfer.token));
    let tokens = tokens.iter().map(|token| Token::named(session, &format_address(token)));
    paying.assets = Assets::new(tokens.collect::<Outcome<Vec<_>>>()?);
    paying.run(list, Reading { file: format!("run {}", quote_if_ambiguous(run)), ..Reading::default() })
}

impl<'a> Paying<'a> {
    fn new(
        context: &'a Context,
        session: &'a Session,
        command: ListFlags<'a>,
        signer: Signer,
        assets: Assets,
    ) -> Outcome<Self> {
        let seen = fetch_suggested_fees(&session.node)?;
        let fees = command.options.fees.decide_for_name(&seen, TRANSFER_GAS)?;
        let payment = command.options.prepare_payment(context, session, signer.account().address)?;
        Ok(Self {
            command,
            payment,
            signer,
            assets,
            main: None,
            fees,
            base_fee: seen.next_base_fee,
            out: None,
        })
    }

    fn run(mut self, list: List<'_>, reading: Reading) -> Outcome<()> {
        let first = list.entries[0].transfer.token;
        self.main = first.filter(|_| list.entries.iter().all(|entry| entry.transfer.token == first));
        self.check_and_pay(list, reading)
    }

    fn check_and_pay(&self, mut list: List<'_>, reading: Reading) -> Outcome<()> {
        let Reading { file, mut faults, mut warnings, ignored, is_in_whole_units } = reading;
        let context = self.payment.context;
        let session = self.payment.session;
        let command = self.command;
        let from = self.signer.account();

        let account = session.node.account(from.address)?;
        // The missing rows of an invalid list would look like edits.
        if faults.is_empty() {
            warnings.extend(self.match_rows(&mut list)?);
            results::require_no_undecided_row(&list)?;
        }
        let progress = context.output.progress("checking the rows");
        let mut summary = Summary::new(self, &mut list, &account, ignored, is_in_whole_units)?;
        summary.warnings.extend(warnings.into_iter().chain(self.list_warnings(&mut list, &account)?));
        drop(progress);
        self.refuse_unsafe_recipients(&list, &mut faults);
        self.set_default_gas_limits(&mut list);
        // With insufficient funds every simulation would fail, and the summary gives a clearer message.
        if summary.insufficient_funds_failure().is_none() {
            summary.warnings.extend(self.simulate_rows(&mut list, &mut faults)?);
        }
        faults.demand_none(&file)?;
        self.check_mempool_admission(&list, &account)?;
        summary.add_fees(&list, &account);
        let kept = self.out.as_ref().map(|out| out.write_preview(self, &list)).transpose()?.flatten();
        if !list.rows_with_status(|status| matches!(status, Status::Unpaid | Status::Pending)).is_empty() {
            list.payer.warn_of_released_payments();
        }
        if command.dry_run {
            summary.warnings.extend(kept);
            summary.print_as_result(&list)?;
            return results::require_no_cancelled_row(&list);
        }
        summary.print_as_notes(&list)?;
        summary.insufficient_funds_failure().map_or(Ok(()), Err)?;
        require_funds(session, &from, summary.max_coin_cost(), &account)?;
        let mut paid = Ok(());
        if self.has_unfinished_rows(&list) {
            let skips_confirmation = session.network.testnet || command.options.skips_confirmation(context);
            context.confirm(&summary.confirmation_prompt(), skips_confirmation)?;
            self.payment.unlocked_key(&self.signer)?;
            paid = self.pay(&mut list, &account);
        }
        // Write the results even if paying failed, because some rows may have been paid.
        let written = self.out.as_ref().map_or(Ok(()), |out| out.write(self, &list));
        paid.and(written)?;
        self.report(&mut list, &summary)
    }

    /// Compares the rows with the earlier payments of all machines. Returns a warning if a dry run cannot do that.
    fn match_rows(&self, list: &mut List<'_>) -> Outcome<Option<String>> {
        let output = &self.payment.context.output;
        let match_rows = |list: &mut List<'_>| {
            let _progress = output.progress("comparing the rows with earlier payments");
            list.match_rows(self.command.reopen).map_err(|error| match *error.remedy {
                // A dry run records nothing, so the ids of its rows are valid nowhere else.
                Remedy::Decide { .. } if self.command.dry_run => error
                    .failure
                    .hint("repeat the command without --dry-run; it stops here, too, and lets you decide"),
                _ => failure_with_hint(error),
            })
        };
        if match_rows(list)? {
            return Ok(None);
        }
        let mut warning = None;
        let needs_password = matches!(self.signer, Signer::Stored(_));
        if self.command.dry_run && needs_password {
            list.payer.ignore_names_from_elsewhere()?;
            warning = Some(
                "this account has paid from another machine, so without the password, a dry run cannot tell which rows \
                 are paid; the real command checks that before it asks for confirmation"
                    .to_owned(),
            );
        } else {
            let total =
                self.assets.format_sums(&sum_by_asset(list.entries.iter().map(|entry| entry.transfer)));
            let rows = count(list.entries.len() as u64, "row");
            let request = format!("run {} with {total} in {rows}", quote_if_ambiguous(&list.run));
            list.payer.remember_tag_key(self.payment.unlock_to_check(&self.signer, &request)?)?;
        }
        match_rows(list)?;
        Ok(warning)
    }

    /// Takes a lock that keeps two commands from paying the same run at once. Fails if another command holds it.
    fn lock_run(&self, run: &str) -> Outcome<Claim> {
        let network = self.payment.session.network.genesis_hash;
        let from = self.signer.account().address;
        let name = sha256(&[network.as_slice(), from.as_slice(), run.to_lowercase().as_bytes()]).to_string();
        Claim::try_acquire(&self.payment.context.wallet_directory()?, &name)?.ok_or_else(|| {
            locks::in_progress_error(&format!("the payments of run {}", escape_and_quote(run)))
                .hint("wait for that command to finish; `synod wallet runs` shows its progress")
        })
    }

    /// Records a fault for each row that would pay an unsafe recipient, unless an earlier command has begun that row.
    fn refuse_unsafe_recipients(&self, list: &List<'_>, faults: &mut Faults) {
        let is_testnet = self.payment.session.network.testnet;
        for entry in list.entries.iter().filter(|entry| !entry.is_recorded) {
            if let Err(failure) = self.command.recipient_flag.check(entry.transfer.to, is_testnet) {
                faults.add(entry.row, failure);
            }
        }
    }

    /// Returns true if any row still needs to be paid or confirmed.
    fn has_unfinished_rows(&self, list: &List<'_>) -> bool {
        let needs_settling =
            self.command.options.waiting.wait == Wait::Final || self.payment.session.network_has_committee();
        list.entries.iter().filter(|entry| !entry.is_cancelled).any(|entry| match list.status(entry) {
            Status::Unpaid | Status::Pending => true,
            status => needs_settling && status.inclusion().is_some_and(|inclusion| !inclusion.settled),
        })
    }

    fn pay(&self, list: &mut List<'_>, account: &AccountView) -> Outcome<()> {
        let options = self.command.options;
        interrupt::start_catching_signals();
        let has_fee_flag = options.fees.max_fee.or(options.fees.tip).is_some();
        let settings = Settings {
            wait: options.waiting.wait,
            fees: self.fees.salted(random_salt()?, !self.signer.signs_as_ethereum(), self.base_fee),
            filler_recipient: filler_recipient(account),
            raise_below: if has_fee_flag { self.fees.max_fee } else { self.base_fee },
            reopens: self.command.reopen,
            ..Settings::default()
        };
        list.pay(settings, self.payment.unlocked_key(&self.signer)?)
            .map_err(|error| with_resume_hint(error, list))
    }

    fn report(&self, list: &mut List<'_>, summary: &Summary<'_>) -> Outcome<()> {
        let inclusions = list.entries.iter().filter_map(|entry| list.status(entry).inclusion());
        self.payment.session.warn_if_unconfirmed(inclusions.map(|inclusion| inclusion.height).max());
        self.warn_of_left_out_rows(list);
        let results = Results::new(self, list, summary);
        if self.command.options.waiting.wait != Wait::Submitted
            && results::require_all_rows_succeeded(list).is_ok()
        {
            let hint =
                "without --checked, --json lists the rows' ids; check one with `synod chain tx ID --checked`";
            self.payment
                .context
                .checking
                .require_proof_if_checked(&results.check)
                .map_err(|failure| failure.hint(hint))?;
        }
        self.payment.context.output.result_ignoring_closed_pipe(&results)?;
        list.payer
            .store
            .mark_results_shown(&Vec::from_iter(list.entries.iter().filter_map(|entry| entry.payment)))?;
        results::require_all_rows_succeeded(list)
    }
}

/// Formats the entries' row numbers as ranges, such as `rows 2-5, 9`.
fn format_row_numbers(entries: &[&Entry]) -> String {
    format_row_ranges(entries.iter().map(|entry| entry.row))
}

/// Extends an error that interrupted a list with the number of paid rows and a hint on how to resume.
fn with_resume_hint(error: PaymentError, list: &List<'_>) -> Failure {
    let paid = list.rows_with_status(Status::is_paid).len();
    let pending = match list.rows_with_status(|status| status == Status::Pending).len() {
        0 => String::new(),
        rows => format!(", and {} already submitted may still be paid", count(rows as u64, "row")),
    };
    let hint = match (Rerun::ContinuesList.standalone_hint(&error), step_before_rerun(&error)) {
        (Some(hint), _) => hint,
        (None, Some(step)) if error.failure.exit() != Exit::Failed => continue_list_hint(&step),
        (None, Some(step)) => step,
        (None, None) => CONTINUE_LIST.to_owned(),
    };
    error
        .failure
        .with_location(&format!("{paid} of {} rows are paid{pending}", list.entries.len()))
        .hint(hint)
}

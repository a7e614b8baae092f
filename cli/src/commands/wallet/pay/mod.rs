//! `synod wallet pay` makes one payment for each row of a CSV file.
//!
//! The command reads the file, locks the account, and compares the rows with [`earlier_payments`]. It
//! simulates the rows ([`dry_runs`]), shows a [`summary`], and asks for confirmation once. It then decrypts the
//! key, pays, writes the [`results_file`], and reports the [`results`].
//!
//! A dry run makes the same checks as a real run, but only warns about insufficient funds. It never
//! overwrites an `--out` file that holds the results of real payments.

mod dry_runs;
mod earlier_payments;
mod results;
mod results_file;
mod summary;

use std::collections::{BTreeSet, HashSet};
use std::path::PathBuf;

use clap::Args;
use synod_api::types::AccountView;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::keyfile::AccountKey;
use synod_types::Address;
use synod_types::hash::sha256;
use synod_wallet::home::locks::{self, Claim};
use synod_wallet::names::Signer;
use synod_wallet::payments::engine::{Settings, Wait, filler_recipient};
use synod_wallet::payments::error::PaymentError;
use synod_wallet::payments::list::runs::{self, Scope};
use synod_wallet::payments::list::{Entry, List};
use synod_wallet::payments::record::{Origin, Status};
use synod_wallet::tables::{self, Faults, Mark, Reader, Row, Table, Tokens};
use synod_wallet::tokens::Token;
use synod_wallet::tokens::asset::{Asset, Assets, Transfer};

use self::results::Results;
use self::results_file::ResultsFile;
use self::summary::Summary;
use crate::client::interrupt;
use crate::context::{Context, Session};
use crate::output::{count, escape_and_quote};
use crate::paying::hints::{CONTINUE_LIST, Rerun, continue_list_hint, failure_with_hint, step_before_rerun};
use crate::paying::intent::{SendOptions, require_funds};
use crate::paying::payment::{Payment, unlock_key};
use crate::recipient::RecipientFlag;
use crate::wallet::fees::{Fees, TRANSFER_GAS, fetch_suggested_fees, random_salt};

const LEAVE_OUT_AGAIN: &str = "every row was sent; once the disk works, repeat the command but leave out --again, so that no row is paid twice";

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
/// Use --run to name the batch. Each row is paid once per run, so after an interruption or an edit to the
/// file, repeating the command pays only the remaining rows. A new run name, such as for next month's
/// salaries, pays every row again. Without --run, rows that any earlier list has paid are skipped.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet pay salaries.csv --from alice --run 2026-04 --dry-run\n  synod wallet pay salaries.csv --from alice --run 2026-04 --out paid.csv\n  synod wallet pay bonus.csv --from alice --run bonus-2026 --token gold",
    mut_arg("again", |again| again.help("Pay all rows again, or finish an earlier --again; a new --run name is safer"))
)]
pub(crate) struct Pay {
    /// CSV file with the payments
    file: PathBuf,
    /// Account to pay from (name or address of a key in this wallet)
    #[arg(long, value_name = "ACCOUNT")]
    from: String,
    /// Name of this batch of payments, such as 2026-04; each row is paid only once under this name
    #[arg(long, value_name = "NAME", value_parser = runs::parse_name, conflicts_with = "again")]
    run: Option<String>,
    /// Pay in this ERC-20 token (contract name or address); amounts are in tokens, such as 12.5
    #[arg(long, value_name = "TOKEN")]
    token: Option<String>,
    /// Decimal separator in the file, if it cannot be detected from the amounts
    #[arg(long, value_parser = crate::wallet::values::decimal_mark_parser(), ignore_case = true, value_name = "MARK")]
    decimal: Option<Mark>,
    /// Show the summary without paying anything
    #[arg(long)]
    dry_run: bool,
    /// Write each row's transaction and result to this CSV file
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Pay rows even if they fail in a simulation, and give up the equal unpaid rows of abandoned runs
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    recipient_flag: RecipientFlag,
    #[command(flatten)]
    options: SendOptions,
}

/// A running `wallet pay` command, with its signer, node session and fees.
struct Paying<'a> {
    command: &'a Pay,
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

impl Pay {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let text = tables::read_text(&self.file, FILE_LIMIT)?;
        let out =
            self.out.as_deref().map(|path| ResultsFile::at_checked_path(path, &self.file)).transpose()?;
        let session = context.session()?;
        session.node.ignore_hints();
        let signer = session.names.signer(&self.from)?;
        let asset = Asset::named(&session, self.token.as_deref())?;
        let (table, assets) = self.read_rows(context, &session, &asset, &text)?;
        let used = BTreeSet::from_iter(table.rows.iter().map(|row| row.token));
        for token in used.into_iter().filter_map(|token| assets.of(token).token()) {
            context.output.note(token.decimals_line());
        }
        let first = table.rows.first().and_then(|row| row.token);
        let main = if table.rows.iter().all(|row| row.token == first) { first } else { None };
        let seen = fetch_suggested_fees(&session.node)?;
        let fees = self.options.fees.decide(Some(&seen), TRANSFER_GAS)?;
        let payment = self.options.prepare_payment(context, &session, signer.account().address)?;
        Paying { command: &self, payment, signer, assets, main, fees, base_fee: seen.next_base_fee, out }
            .run(table)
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
            .with_names()
            .read(text);
        let table = table.map_err(|failure| failure.with_location(&self.file.display().to_string()))?;
        Ok((table, Assets::new(tokens.into_found().into_iter().chain(asset.token().cloned()))))
    }

    fn scope(&self) -> Scope<'_> {
        let unnamed = if self.options.again { Scope::Again } else { Scope::All };
        self.run.as_deref().map_or(unnamed, Scope::Run)
    }
}

impl Paying<'_> {
    fn run(&self, Table { rows, mut faults, doubt, ignored }: Table) -> Outcome<()> {
        let context = self.payment.context;
        let session = self.payment.session;
        let command = self.command;
        let from = self.signer.account();
        let entries: Vec<Entry> = rows.into_iter().map(|row| self.entry(row)).collect();
        let time = Some(session.status.clock).filter(|time| time.0 > 0);
        let origin = Origin { list: runs::digest(&command.file, &entries), time, ..Origin::default() };
        // A dry run or an invalid list pays nothing, so it takes no lock and only reads the journal.
        let is_real = !command.dry_run && faults.is_empty();
        let _claim = is_real.then(|| self.lock_list(&origin.list)).transpose()?;
        let payer =
            if is_real { self.payment.lock_and_open_payer()? } else { self.payment.read_only_payer()? };
        let mut list = List::new(entries, payer, origin);

        let progress = context.output.progress("checking the rows");
        let account = session.node.account(from.address)?;
        let repeated =
            list.match_earlier_payments(command.scope(), &command.file).map_err(failure_with_hint)?;
        if command.options.retry_now {
            list.plan_early_retries();
        }
        if command.dry_run {
            list.mark_predicted_stops(self.matching_settings()).map_err(failure_with_hint)?;
        }
        let mut summary = Summary::new(self, &list, &account, repeated, ignored)?;
        summary.warnings.extend(doubt.into_iter().chain(self.list_warnings(&mut list, &account)?));
        drop(progress);
        self.refuse_unsafe_recipients(&list, &mut faults);
        // With insufficient funds every simulation would fail, and the summary gives a clearer message.
        if summary.insufficient_funds_failure().is_none() {
            summary.warnings.extend(self.simulate_rows(&mut list, &mut faults)?);
        }
        faults.demand_none(&command.file.display().to_string())?;
        self.require_no_pending_duplicate_run(&list, &account)?;
        self.require_same_assets(&mut list)?;
        self.check_mempool_admission(&list, &account)?;
        summary.add_fees(&list, &account);
        let kept = self.out.as_ref().map(|out| out.write_preview(self, &list)).transpose()?.flatten();
        if command.dry_run {
            summary.warnings.extend(kept);
            list.warn_before_consent();
            return summary.print_as_result(&list);
        }
        summary.print_as_notes(&list)?;
        summary.insufficient_funds_failure().map_or(Ok(()), Err)?;
        require_funds(session, &from, summary.max_coin_cost(), &account)?;
        list.warn_before_consent();
        let key =
            self.has_unfinished_rows(&list).then(|| self.confirm_and_unlock_key(&summary)).transpose()?;
        let paid = key.map_or(Ok(()), |key| self.pay(&mut list, &account, &key));
        // Write the results even if paying failed, because some rows may have been paid.
        let written = self.out.as_ref().map_or(Ok(()), |out| out.write(self, &list));
        paid.and(written)?;
        self.report(&mut list, &summary)
    }

    /// Takes a lock that keeps two commands from paying the same list at once. The lock is identified by the
    /// `--run` name, or else by the list's `digest`. Fails if another command holds it, unless `--again` is
    /// set.
    fn lock_list(&self, digest: &str) -> Outcome<Option<Claim>> {
        let command = self.command;
        let network = self.payment.session.network.genesis_hash;
        let run = command.run.as_deref().unwrap_or(digest).to_lowercase();
        let from = self.signer.account().address;
        let name = sha256(&[network.as_slice(), from.as_slice(), run.as_bytes()]).to_string();
        let claim = Claim::try_acquire(&self.payment.context.wallet_directory()?, &name)?;
        if claim.is_some() || command.options.again {
            return Ok(claim);
        }
        let what = command.run.as_ref().map_or_else(
            || command.file.display().to_string(),
            |run| format!("run {}", escape_and_quote(run)),
        );
        Err(locks::in_progress_error(&format!("the payments of {what}"))
            .hint("wait for that command to finish; `synod wallet runs` shows its progress"))
    }

    fn entry(&self, Row { number, to, token, amount, note, name }: Row) -> Entry {
        let transfer = Transfer { token, to, amount };
        Entry { recipient_name: name, ..Entry::new(number, transfer, note, self.fees.gas_limit.0) }
    }

    /// Records a fault for each row that would pay an unsafe recipient, unless an earlier command has begun that row.
    fn refuse_unsafe_recipients(&self, list: &List<'_>, faults: &mut Faults) {
        let is_testnet = self.payment.session.network.testnet;
        let journal = list.payer.journal();
        // A row whose transaction was displaced has no payment, but its run still owes it.
        let owed: HashSet<Transfer> = journal
            .unpaid_in_run(&list.origin.run)
            .into_iter()
            .filter(|payment| journal.is_wanted_and_retryable(*payment))
            .map(|payment| journal.record(payment).call.amount_sent())
            .collect();
        for entry in
            list.entries.iter().filter(|entry| entry.payment.is_none() && !owed.contains(&entry.transfer))
        {
            if let Err(failure) = self.command.recipient_flag.check(entry.transfer.to, is_testnet) {
                faults.add(entry.row, failure);
            }
        }
    }

    /// Returns true if any row still needs to be paid or confirmed.
    fn has_unfinished_rows(&self, list: &List<'_>) -> bool {
        let needs_settling =
            self.command.options.waiting.wait == Wait::Final || self.payment.session.network_has_committee();
        list.entries.iter().any(|entry| match list.status(entry) {
            Status::Unpaid | Status::Pending => true,
            status => needs_settling && status.inclusion().is_some_and(|inclusion| !inclusion.settled),
        })
    }

    /// Asks the user to confirm the payments, and decrypts the signing key.
    fn confirm_and_unlock_key(&self, summary: &Summary<'_>) -> Outcome<AccountKey> {
        let context = self.payment.context;
        let session = self.payment.session;
        let options = &self.command.options;
        context.confirm(
            &summary.confirmation_prompt(),
            session.network.testnet || options.skips_confirmation(context),
        )?;
        unlock_key(context, &self.signer, &options.password)
    }

    fn pay(&self, list: &mut List<'_>, account: &AccountView, key: &AccountKey) -> Outcome<()> {
        let options = &self.command.options;
        interrupt::start_catching_signals();
        if options.again {
            list.payer.store.begin_repeat_of_file(&self.command.file, &list.entries)?;
        }
        let has_fee_flag = options.fees.max_fee.or(options.fees.tip).is_some();
        let settings = Settings {
            wait: options.waiting.wait,
            fees: self.fees.salted(random_salt()?, !self.signer.signs_as_ethereum(), self.base_fee),
            filler_recipient: filler_recipient(account),
            raise_below: if has_fee_flag { self.fees.max_fee } else { self.base_fee },
            ..self.matching_settings()
        };
        list.pay(settings, key).map_err(|error| with_resume_hint(error, list))
    }

    /// Returns the settings that decide which earlier payments the rows continue or replace.
    fn matching_settings(&self) -> Settings {
        Settings {
            replaces_abandoned_rows: self.command.force,
            retries_now: self.command.options.retry_now,
            continues_other_lists: self.command.run.is_none(),
            ..Settings::default()
        }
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
        let verdict = results::require_all_rows_succeeded(list);
        // Keep the repeat open after a failure, so that rerunning with `--again` resumes it instead of paying
        // every row again.
        if self.command.scope() == Scope::All || self.command.options.again && verdict.is_ok() {
            let finished = list.payer.store.finish_repeat_of_file(&self.command.file, &list.entries);
            // A failed write may still have ended the repeat. The same command would then pay every row once more.
            finished.map_err(|failure| {
                if self.command.options.again { failure.hint(LEAVE_OUT_AGAIN) } else { failure }
            })?;
        } else if verdict.is_ok() {
            // The user has chosen a named run instead of continuing the file's `--again`.
            list.payer.store.forget_repeating_file(&self.command.file)?;
        }
        verdict
    }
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

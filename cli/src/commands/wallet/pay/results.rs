//! The results of a list: for people, for `--json`, and as the table of `--out`.

use std::fmt;
use std::io::Read;
use std::path::{Path, PathBuf};

use serde::Serialize;
use synod_files::write::{Existing, write_private};
use synod_types::U256;
use synod_types::address::format_address;

use super::Paying;
use crate::commands::wallet::payment::finality_words;
use crate::failure::{Exit, Failure, Outcome};
use crate::output::count;
use crate::table::write::{Cell, line};
use crate::table::{Mark, ranges};
use crate::wallet::draft::Wei;
use crate::wallet::list::journal::Standing;
use crate::wallet::list::{Entry, List};
use crate::wallet::token::TokenAmount;

const HEADER: &str = "row,to,name,amount,note,result,transaction,block,fee\n";

/// A row with its result.
#[derive(Debug, Serialize)]
pub(super) struct Line<'a> {
    row: usize,
    to: String,
    name: Option<String>,
    /// In the smallest unit.
    amount: String,
    note: &'a str,
    /// `unpaid`, `pending`, `paid`, `failed` or `unknown`.
    result: &'static str,
    /// Whether an earlier command has dealt with it.
    skipped: bool,
    id: Option<String>,
    height: Option<u64>,
    fee: Option<Wei>,
}

/// The result of the command.
#[derive(Serialize)]
pub(super) struct Results<'a> {
    from: String,
    /// The sum of all rows in the token, if they are in one.
    token: Option<TokenAmount>,
    rows: Vec<Line<'a>>,
    /// The sum of all rows.
    total: String,
    /// How many rows this command paid, skipped, and paid once more because of `--again`.
    paid: usize,
    skipped: usize,
    again: usize,
    /// The fees of the rows that it did not skip.
    fee: Wei,
    #[serde(skip)]
    headline: String,
}

/// The file that `--out` names.
pub(super) struct ResultsFile(PathBuf);

impl<'a> Line<'a> {
    pub(super) fn new(paying: &Paying<'_>, list: &'a List, entry: &'a Entry) -> Self {
        let (result, taken) = match list.standing(entry) {
            Standing::Due => ("unpaid", None),
            Standing::Pending => ("pending", None),
            Standing::Paid(taken) => ("paid", Some(taken)),
            Standing::Failed(taken) => ("failed", Some(taken)),
            Standing::Unknown => ("unknown", None),
        };
        let attempt = entry.nonce.and_then(|nonce| list.journal.slot(nonce)?.attempt(&entry.transfer));
        let name = paying.payment.session.names.title(entry.transfer.to).ok().flatten();
        Self {
            row: entry.row,
            to: format_address(&entry.transfer.to),
            name: name.map(|name| name.to_string()),
            amount: entry.transfer.amount.to_string(),
            note: &entry.note,
            result,
            skipped: entry.is_skipped,
            id: taken.map(|taken| taken.id).or(attempt.map(|attempt| attempt.id)).map(|id| id.to_string()),
            height: taken.map(|taken| taken.height.0),
            fee: taken.map(|taken| Wei(taken.fee)),
        }
    }
}

impl<'a> Results<'a> {
    pub(super) fn new(paying: &Paying<'_>, list: &'a List, again: usize) -> Self {
        let rows: Vec<Line<'a>> = list.entries.iter().map(|entry| Line::new(paying, list, entry)).collect();
        let is_sent = |entry: &&Entry| matches!(list.standing(entry), Standing::Paid(_) | Standing::Pending);
        let sent: Vec<&Entry> =
            list.entries.iter().filter(|entry| !entry.is_skipped).filter(is_sent).collect();
        let total =
            list.entries.iter().fold(U256::ZERO, |sum, entry| sum.saturating_add(entry.transfer.amount));
        let own = || rows.iter().filter(|line| !line.skipped);
        Self {
            from: format_address(&paying.signer.account().address),
            token: paying.asset.token().map(|token| token.amount(total)),
            total: total.to_string(),
            paid: own().filter(|line| line.result == "paid").count(),
            skipped: rows.len() - own().count(),
            again,
            fee: Wei(own().filter_map(|line| line.fee).map(|Wei(fee)| fee).sum()),
            headline: headline(paying, list, &sent),
            rows,
        }
    }

    /// The error for rows that failed, or whose outcome is unknown.
    pub(super) fn verdict(&self) -> Outcome<()> {
        let rows = |result| {
            Vec::from_iter(self.rows.iter().filter(|line| line.result == result).map(|line| line.row))
        };
        let (failed, unknown) = (rows("failed"), rows("unknown"));
        let details = serde_json::json!({"failed": failed, "unknown": unknown});
        if !unknown.is_empty() {
            let message =
                format!("{} may have been paid, in blocks that this node has pruned", ranges(unknown));
            return Err(Failure::new(Exit::Indeterminate, "outcome_unknown", message)
                .hint("run the same command with --rpc and a node that has all blocks")
                .details(details));
        }
        let Some(first) = self.rows.iter().find(|line| line.result == "failed") else { return Ok(()) };
        let message = format!("{} failed in a block; the fee was still paid", ranges(failed));
        let id = first.id.as_deref().unwrap_or_default();
        Err(Failure::new(Exit::Refused, "transaction_failed", message)
            .hint(format!(
                "`synod contract trace {id}` shows why; the same command tries only the failed rows again"
            ))
            .details(details))
    }
}

/// `12.5 SYN in 3 rows, in blocks 4 to 5, final`.
fn headline(paying: &Paying<'_>, list: &List, sent: &[&Entry]) -> String {
    let amount = sent.iter().fold(U256::ZERO, |sum, entry| sum.saturating_add(entry.transfer.amount));
    let taken =
        |entry: &&Entry| if let Standing::Paid(taken) = list.standing(entry) { Some(taken) } else { None };
    let Some(all) = sent.iter().map(taken).collect::<Option<Vec<_>>>() else {
        return format!("✓ {} in {}, submitted", paying.asset.told(amount), count(sent.len() as u64, "row"));
    };
    let (Some(first), Some(last)) =
        (all.iter().min_by_key(|one| one.height), all.iter().max_by_key(|one| one.height))
    else {
        return "nothing was paid now".to_owned();
    };
    let blocks = match first.height == last.height {
        true => format!("block {}", first.height),
        false => format!("blocks {} to {}", first.height, last.height),
    };
    let session = paying.payment.session;
    let depth = session.node.transaction(last.id).ok().and_then(|view| view.depth).unwrap_or(1);
    let finality = finality_words(depth, last.settled, session.network_has_committee());
    format!("✓ {} in {}, in {blocks}, {finality}", paying.asset.told(amount), count(sent.len() as u64, "row"))
}

impl fmt::Display for Results<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "{}", self.headline)?;
        if !self.fee.0.is_zero() {
            writeln!(formatter, "  fee      {}", self.fee)?;
        }
        if self.again > 0 {
            writeln!(formatter, "  again    {}, paid once more", count(self.again as u64, "row"))?;
        }
        match self.rows.iter().filter(|line| line.skipped && line.result == "paid").count() {
            0 => Ok(()),
            rows => writeln!(
                formatter,
                "  skipped  {}, paid before; only --again repeats them",
                count(rows as u64, "row")
            ),
        }
    }
}

impl ResultsFile {
    /// Checks the path. A command that goes on replaces its earlier results, but never any other file.
    pub(super) fn at(path: &Path, input: &Path) -> Outcome<Self> {
        let Ok(existing) = path.canonicalize() else { return Ok(Self(path.to_owned())) };
        let mut start = Vec::new();
        let mut read = || std::fs::File::open(&existing)?.take(HEADER.len() as u64).read_to_end(&mut start);
        let is_results =
            existing.is_file() && read().is_ok() && (start.is_empty() || start == HEADER.as_bytes());
        if is_results && input.canonicalize().ok().as_ref() != Some(&existing) {
            return Ok(Self(existing));
        }
        Err(Failure::failed(
            "file",
            format!("{} exists, and --out replaces only its own results", path.display()),
        )
        .hint("choose another file with --out"))
    }

    /// Writes every row as it stands.
    pub(super) fn write(&self, paying: &Paying<'_>, list: &List) -> Outcome<()> {
        let mut text = HEADER.to_owned();
        for entry in &list.entries {
            let Line { row, to, name, note, result, id, height, fee, .. } = Line::new(paying, list, entry);
            let (row, amount) = (row.to_string(), paying.asset.number(entry.transfer.amount));
            let height = height.map(|height| height.to_string()).unwrap_or_default();
            let fee = fee.map(|Wei(fee)| synod_types::amount::format_syn(fee)).unwrap_or_default();
            let cells = [
                Cell::Number(&row),
                Cell::Own(&to),
                Cell::Text(name.as_deref().unwrap_or_default()),
                Cell::Number(&amount),
                Cell::Text(note),
                Cell::Own(result),
                Cell::Own(id.as_deref().unwrap_or_default()),
                Cell::Number(&height),
                Cell::Number(&fee),
            ];
            text += &line(cells, Mark::Point);
        }
        write_private(&self.0, text.as_bytes(), Existing::Replace)
            .map_err(|error| Failure::file(&self.0, &error))
    }
}

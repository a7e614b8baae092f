//! Reads a new network's initial balances from a table, in the format that `synod wallet pay` accepts.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::Path;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::read;
use synod_types::address::format_address;
use synod_types::{Address, U256};
use synod_wallet::tables::{Mark, Reader, Table};

use crate::amount::Units;
use crate::context::Context;
use crate::settings::resolve_recipient;

/// The maximum number of accounts in an allocation table.
const MOST_ROWS: usize = 2_000_000;
const SEPARATORS: [char; 3] = [',', ';', '\t'];

/// Returns true if `text` looks like a table rather than `ACCOUNT=AMOUNT` lines.
pub(super) fn is_table(text: &str) -> bool {
    let is_assignment = |line: &str| {
        line.split_once('=').is_some_and(|(account, _)| {
            let account = account.trim().trim_matches(['"', '\'']);
            account != "sep" && account.chars().all(|letter| letter.is_alphanumeric() || letter == '-')
        })
    };
    let is_pair = |line: &str| line.starts_with("0x") && line.contains(' ') && !line.contains('=');
    let mut lines = read::entries(text).peekable();
    !lines.peek().is_some_and(|(_, first)| is_assignment(first))
        && lines.any(|(_, line)| line.contains(SEPARATORS) || is_pair(&line))
}

/// Adds the rows of the table in `path` to `balances`.
///
/// # Errors
/// Fails if any row is invalid. The error lists every problem with its row number.
pub(super) fn add_rows_to_balances(
    context: &Context,
    path: &Path,
    text: &str,
    decimal: Option<Mark>,
    is_test_network: bool,
    balances: &mut BTreeMap<Address, U256>,
) -> Outcome<()> {
    let file = path.display().to_string();
    let units = Units::of_coin();
    let resolve = |name: &str| resolve_recipient(context, name, is_test_network);
    let table = Reader::new(&units, decimal, MOST_ROWS, &resolve).read(text);
    let Table { rows, mut faults, doubt, ignored, .. } =
        table.map_err(|failure| failure.with_location(&file))?;
    for row in rows {
        match balances.entry(row.to) {
            Entry::Vacant(place) => drop(place.insert(row.amount)),
            Entry::Occupied(_) => {
                let message = format!("{} is listed twice", format_address(&row.to));
                faults.add(row.number, Failure::usage(codes::FUNDED_TWICE, message));
            }
        }
    }
    doubt.iter().for_each(|doubt| context.output.warning(doubt));
    if !ignored.is_empty() {
        context.output.note(format_args!("{file}: ignored {}", ignored.join(", ")));
    }
    faults.demand_none(&file)
}

//! Collects the initial balances of a new network from `--alloc` arguments and from `--alloc-file`.
//!
//! [`ethereum_genesis`] imports them from geth or Besu, and [`table`] reads them from a table.

mod ethereum_genesis;
mod table;

use std::collections::BTreeMap;
use std::path::Path;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::read::{self, plain};
use synod_types::amount::parse_amount;
use synod_types::genesis::Contract;
use synod_types::{Address, U256};
use synod_wallet::tables::{Mark, format_row_ranges};

use crate::amount::ambiguity_warning;
use crate::context::Context;
use crate::settings::resolve_recipient;

/// The maximum size of an allocation file, in bytes. This is enough for two million accounts.
const FILE_LIMIT: usize = 128 * 1024 * 1024;

/// A builder for the balances and contracts in a new genesis.
pub(crate) struct Allocation<'a> {
    context: &'a Context,
    /// True if accounts with public keys, such as `dev0`, may be funded.
    is_test_network: bool,
    balances: BTreeMap<Address, U256>,
    /// The contracts imported from a geth or Besu genesis file.
    pub(crate) contracts: BTreeMap<Address, Contract>,
    /// A warning about the first ambiguous initial balance, such as `1.000`, whose decimal point may have
    /// been meant as a thousands separator.
    doubt: Option<String>,
}

impl<'a> Allocation<'a> {
    /// Creates an empty builder, which rejects accounts with public keys.
    pub(crate) fn for_real_network(context: &'a Context) -> Self {
        Self {
            context,
            is_test_network: false,
            balances: BTreeMap::new(),
            contracts: BTreeMap::new(),
            doubt: None,
        }
    }

    /// Creates an empty builder, which accepts accounts with public keys.
    pub(crate) fn for_test_network(context: &'a Context) -> Self {
        Self { is_test_network: true, ..Self::for_real_network(context) }
    }

    /// Adds a balance given as `NAME=AMOUNT` or `ADDRESS=AMOUNT`.
    ///
    /// # Errors
    /// Fails if the text is invalid, or if the account already has a balance.
    pub(crate) fn add(&mut self, text: &str) -> Outcome<()> {
        let text = plain(text);
        let Some((account, amount)) = unquoted(&text).split_once('=') else {
            return Err(Failure::usage(
                codes::BAD_ALLOC,
                format!("{text:?} is not an account with an amount"),
            )
            .hint("write NAME=AMOUNT or ADDRESS=AMOUNT, for example alice=1000000"));
        };
        let account = unquoted(account);
        let amount = unquoted(amount);
        self.doubt = self.doubt.take().or_else(|| ambiguity_warning(amount));
        let address = resolve_recipient(self.context, account, self.is_test_network)?;
        let amount =
            parse_amount(amount).map_err(|error| Failure::usage(codes::BAD_AMOUNT, error.to_string()))?;
        if self.balances.insert(address, amount).is_some() {
            return Err(Failure::usage(codes::FUNDED_TWICE, format!("{account} is listed twice")));
        }
        Ok(())
    }

    /// Adds the balances in a file: a geth or Besu genesis, a table, or `ACCOUNT=AMOUNT` lines. Empty lines
    /// and `#` comments are skipped, with a warning if a comment looks like an entry.
    ///
    /// # Errors
    /// Fails if the file cannot be read or has an invalid entry, which the error identifies.
    pub(crate) fn add_file(&mut self, path: &Path, decimal: Option<Mark>) -> Outcome<()> {
        let text = synod_wallet::tables::read_text(path, FILE_LIMIT)?;
        if ethereum_genesis::is_json(&text) {
            let accounts = ethereum_genesis::read(&text)
                .map_err(|failure| failure.with_location(&path.display().to_string()))?;
            self.balances = accounts.balances;
            self.contracts = accounts.contracts;
            return Ok(());
        }
        if table::is_table(&text) {
            return table::add_rows_to_balances(
                self.context,
                path,
                &text,
                decimal,
                self.is_test_network,
                &mut self.balances,
            );
        }
        let mut is_empty = true;
        for (number, line) in read::entries(&text) {
            is_empty = false;
            self.add(&line)
                .map_err(|failure| failure.with_location(&format!("{}, line {number}", path.display())))?;
        }
        let skipped = commented_entries(&text).map(|rows| {
            format!(
                "{}: skipped {rows}, which may list an account, because # starts a comment",
                path.display()
            )
        });
        if let Some(skipped) = skipped {
            if is_empty {
                return Err(Failure::usage(codes::BAD_ALLOC, skipped)
                    .hint("remove the #, or put the header and another column first"));
            }
            self.context.output.warning(skipped);
        }
        if is_empty {
            let problem = format!("{}: the file lists no accounts", path.display());
            return Err(Failure::usage(codes::BAD_ALLOC, problem)
                .hint("write one NAME=AMOUNT or ADDRESS=AMOUNT per line"));
        }
        Ok(())
    }

    /// Returns the collected balances, and warns if a decimal point may have been meant as a thousands
    /// separator.
    pub(crate) fn into_balances(self) -> BTreeMap<Address, U256> {
        self.doubt.iter().for_each(|doubt| self.context.output.warning(doubt));
        self.balances
    }
}

/// Returns the numbers of the comment lines that look like an entry, as in `rows 2-3`.
fn commented_entries(text: &str) -> Option<String> {
    let is_entry = |line: &str| {
        let line = plain(line);
        let Some(comment) = line.trim().strip_prefix('#') else { return false };
        let cells: Vec<&str> = comment.split(['=', ',', ';', '\t']).map(unquoted).collect();
        cells.array_windows().any(|[account, amount]| {
            let is_name = !account.is_empty() && !account.contains(' ');
            (is_name || account.contains("0x")) && parse_amount(amount).is_ok()
        })
    };
    let lines = text.lines().enumerate().filter(|(_, line)| is_entry(line));
    let rows: Vec<usize> = lines.map(|(index, _)| index + 1).collect();
    (!rows.is_empty()).then(|| format_row_ranges(rows))
}

/// Removes the quotes that spreadsheets put around a value.
fn unquoted(text: &str) -> &str {
    let text = text.trim();
    let inside = ['"', '\''].into_iter().find_map(|quote| {
        let inside = text.strip_prefix(quote)?.strip_suffix(quote)?;
        (!inside.contains(quote)).then_some(inside)
    });
    inside.unwrap_or(text).trim()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_around_a_value_are_not_part_of_it() {
        for text in ["a=1", "\"a=1\"", " 'a=1' "] {
            assert_eq!(unquoted(text), "a=1", "{text}");
        }
        assert_eq!(unquoted("\"a\"=\"1\""), "\"a\"=\"1\"");
    }
}

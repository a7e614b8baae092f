//! Determines the asset (SYN or a token) and the unit of each row in a payment list.
//!
//! Every cell that might name an asset or unit must be understood, or its row is rejected. Only an address or
//! a name from this wallet can select a token. A ticker symbol can only confirm that selection.

use std::cell::RefCell;
use std::collections::HashMap;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::{Address, U256};

use super::layout::Layout;
use super::number::{Number, TableMark, is_currency};
use super::records::Record;
use super::titles::{self, Role, has_any_word, is_capitalised, is_like_a_symbol, words};
use super::{Reader, is_address_like, quote};
use crate::names::trim_pasted;
use crate::text::amount::{Units, is_coin_unit};
use crate::tokens::Token;

/// The maximum number of distinct cell values that are looked up as tokens. Each lookup costs a request to
/// the node.
const MOST_TOKENS: usize = 1_000;
/// The maximum number of token lookups for addresses in a payment list's unrecognised columns. Such addresses
/// are checked in case they name a different token from the one being paid. A column with more distinct
/// addresses is assumed not to list tokens.
const MOST_SUSPECTS: usize = 50;
const ONE_ASSET: &str = "all cells of a row, and --token if it is given, must name the same asset";
const RENAME: &str =
    "if the column names the asset or unit, rename it to token or unit; otherwise reword or delete it";
const ADD_HEADER: &str = "if it is a note, add the header to,amount,note; if it is a token, add --token";
const NAME_IT: &str = "name a token by its address or by its name in this wallet; if the column holds something else, give \
     it another title";

/// A caching resolver for the tokens that a payment list refers to.
pub struct Tokens<'a> {
    /// The token given with `--token`. If set, every row must pay in this token.
    chosen: Option<Address>,
    /// The unit names and decimals of the tokens that the wallet knows.
    known: Vec<Units>,
    find: &'a dyn Fn(&str) -> Outcome<Token>,
    found: RefCell<HashMap<String, Outcome<Token>>>,
}

/// A row's amount, with its asset.
pub(super) struct Amount {
    pub(super) token: Option<Address>,
    /// The amount in the asset's smallest unit.
    pub(super) value: U256,
    pub(super) may_be_rounded: bool,
    /// True if the payment list or `--token` names this amount's asset explicitly, and false if SYN was
    /// assumed.
    pub(super) is_stated: bool,
}

/// The asset types used in the CSV files of the Safe wallet.
#[derive(PartialEq, Eq)]
pub(super) enum Standard {
    Coin,
    Token,
    Nft,
}

impl Standard {
    pub(super) fn of(cell: &str) -> Option<Self> {
        match cell.to_ascii_lowercase().as_str() {
            "native" => Some(Self::Coin),
            "erc20" | "erc-20" => Some(Self::Token),
            "nft" | "erc721" | "erc-721" | "erc1155" | "erc-1155" => Some(Self::Nft),
            _ => None,
        }
    }

    fn of_asset(token: Option<Address>) -> Self {
        if token.is_some() { Self::Token } else { Self::Coin }
    }
}

impl<'a> Tokens<'a> {
    /// Creates a resolver. `chosen` is the token given with `--token`, `known` lists the wallet's tokens, and
    /// `find` looks up a token by name or address.
    pub fn new(chosen: Option<&Token>, known: &[Token], find: &'a dyn Fn(&str) -> Outcome<Token>) -> Self {
        let known = known.iter().map(Token::units).collect();
        Self { chosen: chosen.map(|token| token.contract.address), known, find, found: RefCell::default() }
    }

    /// Returns the tokens that were resolved while the table was read.
    pub fn into_found(self) -> Vec<Token> {
        self.found.into_inner().into_values().flatten().collect()
    }

    fn resolve(&self, cell: &str, most: usize) -> Outcome<Token> {
        let text = trim_pasted(cell);
        let mut found = self.found.borrow_mut();
        let text = if text.starts_with("0x") { text } else { text.to_ascii_lowercase() };
        if found.len() >= most && !found.contains_key(&text) {
            return Err(Failure::usage(codes::BAD_TABLE, format!("the file names more than {most} tokens")));
        }
        found.entry(text).or_insert_with_key(|text| (self.find)(text)).clone()
    }
}

impl Reader<'_> {
    /// Reads the amount of a row, in the asset that the row names.
    pub(super) fn amount(&self, layout: &Layout, row: &Record, mark: Option<TableMark>) -> Outcome<Amount> {
        let named = self.named_token(layout, row)?;
        let chosen = self.tokens.and_then(|tokens| tokens.chosen);
        let token = chosen.or(named.as_ref().map(|token| token.contract.address));
        let named_units = named.filter(|_| chosen.is_none()).map(|token| token.units());
        let units = named_units.as_ref().unwrap_or(self.units);

        let is_beside = |column: usize| layout.title(column).is_none() && column.abs_diff(layout.amount) == 1;
        let (unit_cells, other_cells): (Vec<_>, Vec<_>) =
            layout.other_cells(row).partition(|(column, role, cell)| match role {
                _ if cell.is_empty() => false,
                Role::Contract | Role::Asset => units.decimals_of(cell).is_some(),
                _ => is_beside(*column) && self.is_unit(cell, units),
            });
        let written = row.cell(layout.amount);
        let number = Number::parse(written)?;
        let mut stated: Vec<&str> = layout.units.iter().map(String::as_str).collect();
        stated.extend(unit_cells.iter().map(|(.., cell)| *cell));
        let mut is_stated = token.is_some() || !stated.is_empty() || !number.unit.is_empty();
        if layout.is_in_smallest_unit {
            // In `Amount in GLD base units`, the symbol only names the asset.
            stated.retain(|unit| units.decimals_of(unit) != units.decimals_of(""));
        }
        stated.push(&number.unit);
        let places = decimal_places(layout, written, &stated, units)?;

        // Every other cell must agree with the asset and the unit.
        let own = units.main();
        let naming_hint = if chosen.is_some() { ONE_ASSET } else { NAME_IT };
        for (column, role, cell) in other_cells {
            is_stated |= role == Role::Contract || role == Role::Standard && !cell.is_empty();
            let (problem, hint) = match role {
                Role::Contract if cell.is_empty() && token.is_some() => {
                    (format!("means SYN, not {own}"), ONE_ASSET)
                }
                _ if cell.is_empty() => continue,
                Role::Standard if Standard::of(cell) == Some(Standard::of_asset(token)) => continue,
                Role::Decimals if cell.parse().ok() == units.decimals_of("") => continue,
                Role::Contract | Role::Asset if self.names_token(cell, token) => continue,
                Role::Standard | Role::Decimals => (format!("does not fit {own}"), ONE_ASSET),
                Role::Contract | Role::Asset => (format!("is a foreign unit, not {own}"), naming_hint),
                _ if units.decimals_of(cell) == Some(places) => continue,
                _ if layout.title(column).is_none()
                    && self.may_be_symbol(cell, is_beside(column), layout, units) =>
                {
                    ("may be a foreign unit".to_owned(), ADD_HEADER)
                }
                _ if self.names_other_asset(cell, role, token, units) => {
                    ("may name another asset or unit".to_owned(), RENAME)
                }
                _ => continue,
            };
            let message = format!("{} in {} {problem}", quote(cell), layout.header.describe_column(column));
            return Err(Failure::usage(codes::FOREIGN_UNIT, message).hint(hint));
        }
        let may_be_rounded = number.may_be_rounded(written);
        Ok(Amount { token, value: number.value(places, mark)?, may_be_rounded, is_stated })
    }

    /// Returns the word in a caption that names another asset or unit, such as a token's address, or the `EUR` in `All
    /// amounts in EUR`.
    pub(super) fn other_unit_in_caption(&self, layout: &Layout, cell: &str) -> Option<String> {
        if titles::names_smallest_unit(cell) && !layout.is_in_smallest_unit {
            return Some("base units".to_owned());
        }
        if layout.states_every_asset {
            return None;
        }
        let chosen = self.tokens.and_then(|tokens| tokens.chosen);
        let is_default = |word: &str| self.units.decimals_of(word) == self.units.decimals_of("");
        // Wei or Dai may be a person, unless the word stands where a unit would.
        let is_name = |word: &str| {
            let is_alone = cell.split(['(', ')', ':']).any(|part| part.trim() == word);
            is_capitalised(word)
                && !is_alone
                && !cell.to_lowercase().contains(&format!("in {word}").to_lowercase())
        };
        let is_other = |word: &&str| {
            is_address_like(word) && self.is_other_token(word, chosen)
                || self.is_unit(word, self.units) && !is_default(word) && !is_name(word)
        };
        // Without a header, the caption may be one that uses a different separator from the rows.
        let describes_amounts = cell.to_lowercase().contains("amounts in")
            || !layout.has_header() && has_any_word(cell, "amount value");
        let suspects = if describes_amounts { titles::units_in(cell, self) } else { Vec::new() };
        let unknown = suspects
            .into_iter()
            .find(|word| !is_default(word) && titles::is_written_as_unit(word, cell, self));
        words(cell).find(is_other).map(str::to_owned).or(unknown)
    }

    /// Returns the token that the row's asset columns select. An address takes precedence over a name.
    fn named_token(&self, layout: &Layout, row: &Record) -> Outcome<Option<Token>> {
        let mut cells = Vec::new();
        for (column, role, cell) in layout.other_cells(row).filter(|(.., cell)| !cell.is_empty()) {
            if role == Role::Nft || role == Role::Standard && Standard::of(cell) == Some(Standard::Nft) {
                let place = format!("{} in {}", quote(cell), layout.header.describe_column(column));
                let message = format!("this row transfers an NFT ({place}), which a payment list cannot do");
                return Err(Failure::usage(codes::NFT_ROW, message)
                    .hint("delete the row, and move the NFT with `synod contract send`"));
            }
            if matches!(role, Role::Contract | Role::Asset) && self.units.decimals_of(cell).is_none() {
                cells.push((column, cell));
            }
        }
        let Some(tokens) = self.tokens else { return Ok(None) };
        match cells.iter().find(|(_, cell)| is_address_like(cell)) {
            Some((column, cell)) => tokens
                .resolve(cell, MOST_TOKENS)
                .map(Some)
                .map_err(|failure| failure.with_location(&layout.header.describe_column(*column))),
            None => Ok(cells.iter().find_map(|(_, cell)| tokens.resolve(cell, MOST_TOKENS).ok())),
        }
    }

    /// Returns true if `cell`, from a note or an unrecognised column, names a unit, or an asset other than `token`.
    fn names_other_asset(&self, cell: &str, role: Role, token: Option<Address>, units: &Units) -> bool {
        // A word such as Dai or Gold may be a person's name.
        let is_name = is_capitalised(cell);
        match Standard::of(cell) {
            _ if units.decimals_of(cell).is_some() => true,
            _ if role == Role::Doubtful => !self.names_token(cell, token),
            _ if role == Role::Note && !is_like_a_symbol(cell) => !is_name && is_currency(cell),
            _ if role == Role::Note => self.is_unit(cell, units),
            Some(standard) => standard != Standard::of_asset(token),
            None if is_address_like(cell) => self.is_other_token(cell, token),
            None => !is_name && self.is_unit(cell, units),
        }
    }

    /// Returns true if a cell in a column without a title might be another asset's symbol, such as `UNI`, or
    /// `in DAI` next to the amount.
    fn may_be_symbol(&self, cell: &str, is_beside: bool, layout: &Layout, own: &Units) -> bool {
        let is_foreign = |word: &str| is_like_a_symbol(word) && own.decimals_of(word).is_none();
        let is_phrase =
            words(cell).count() <= 2 && words(cell).any(|word| is_foreign(word) && self.is_unit(word, own));
        let is_symbol = is_foreign(cell.trim_matches(['(', ')']));
        if is_beside { is_symbol || is_phrase } else { is_symbol && layout.width <= 3 }
    }

    /// Returns true if `word` is a unit of the native coin, a currency or a known token, or is empty.
    pub(super) fn is_unit(&self, word: &str, own: &Units) -> bool {
        let mut known = self.tokens.iter().flat_map(|tokens| &tokens.known).chain([own]);
        is_coin_unit(word) || is_currency(word) || known.any(|units| units.decimals_of(word).is_some())
    }

    /// Returns true if `cell` is the name or the address of `token`.
    fn names_token(&self, cell: &str, token: Option<Address>) -> bool {
        let Some(tokens) = self.tokens.filter(|_| token.is_some() && !is_coin_unit(cell)) else {
            return false;
        };
        tokens.resolve(cell, MOST_TOKENS).is_ok_and(|named| Some(named.contract.address) == token)
    }

    /// Returns true if `address` is that of a token other than `token`.
    fn is_other_token(&self, address: &str, token: Option<Address>) -> bool {
        let named = self.tokens.and_then(|tokens| tokens.resolve(address, MOST_SUSPECTS).ok());
        named.is_some_and(|named| Some(named.contract.address) != token)
    }
}

/// Returns the decimal places of the unit of the amount in `cell`, on which all `stated` units must agree.
fn decimal_places(layout: &Layout, cell: &str, stated: &[&str], units: &Units) -> Outcome<usize> {
    let mut places = layout.is_in_smallest_unit.then_some(0);
    for unit in stated.iter().filter(|unit| !unit.is_empty()) {
        let Some(unit_places) = units.decimals_of(unit) else {
            let message =
                format!("{} is in a foreign unit, {}, not in {}", quote(cell), quote(unit), units.main());
            return Err(Failure::usage(codes::FOREIGN_UNIT, message).hint(
                "convert the amounts, or remove the word if it is not a unit; a list in a token needs --token, and \
                 amounts in its smallest unit need the title `amount (base units)`",
            ));
        };
        if *places.get_or_insert(unit_places) != unit_places {
            let message = format!("{} has another unit than its column", quote(cell));
            return Err(Failure::usage(codes::BAD_AMOUNT, message));
        }
    }
    Ok(places.or_else(|| units.decimals_of("")).unwrap_or_default())
}

//! Determines the asset (SYN or a token) and the unit of each row in a payment list.
//!
//! Every cell that might name an asset or unit must be understood, or its row is rejected. Only an address or
//! a name from this wallet can select a token. A ticker symbol can only confirm that selection.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::Address;

use super::layout::Layout;
use super::number::{Number, is_currency};
use super::records::Record;
use super::titles::{Role, foreign_unit_in_caption, is_like_a_symbol, words};
use super::{Reader, quote};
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
const NAME_IT: &str = "name a token by its address or by its name in this wallet; if the column holds something else, give \
     it another title";

/// A caching resolver for the tokens that a payment list refers to.
pub struct Tokens<'a> {
    /// The token given with `--token`. If set, every row must pay in this token.
    chosen: Option<Address>,
    /// The unit names and decimals of the tokens that the wallet knows.
    known: Vec<Units>,
    find: &'a dyn Fn(&str) -> Outcome<Token>,
    found: RefCell<HashMap<String, Outcome<Rc<Named>>>>,
}

/// A token that a cell of the payment list refers to, with its units.
struct Named {
    token: Token,
    units: Units,
}

/// A row's amount, with its asset.
pub(super) struct Amount {
    pub(super) token: Option<Address>,
    pub(super) number: Number,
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
        self.found.into_inner().into_values().flatten().map(|named| named.token.clone()).collect()
    }

    fn resolve(&self, cell: &str, most: usize) -> Outcome<Rc<Named>> {
        let text = trim_pasted(cell);
        let mut found = self.found.borrow_mut();
        let text = if text.starts_with("0x") { text } else { text.to_ascii_lowercase() };
        if found.len() >= most && !found.contains_key(&text) {
            return Err(Failure::usage(codes::BAD_TABLE, format!("the file names more than {most} tokens")));
        }
        let named = |token: Token| Rc::new(Named { units: token.units(), token });
        found.entry(text).or_insert_with_key(|text| (self.find)(text).map(named)).clone()
    }
}

impl Reader<'_> {
    /// Reads the amount of a row, in the asset that the row names.
    pub(super) fn amount(&self, layout: &Layout, row: &Record) -> Outcome<Amount> {
        let named = self.named_token(layout, row)?;
        let chosen = self.tokens.and_then(|tokens| tokens.chosen);
        let token = chosen.or(named.as_ref().map(|named| named.token.contract.address));
        let units = match &named {
            Some(named) if chosen.is_none() => &named.units,
            _ => self.units,
        };
        let mut stated: Vec<&str> = layout.units.iter().map(String::as_str).collect();
        let mut is_stated = token.is_some();
        let mut others = Vec::new();
        // Every other cell must agree with the asset. Cells that give a unit go into `stated`, and the rest
        // are checked below, once the amount's unit is known.
        for (column, role, cell) in layout.other_cells(row) {
            let place = || layout.header.describe_column(column);
            let refusal =
                |problem: &str| Failure::usage(codes::FOREIGN_UNIT, problem).with_location(&place());
            let is_beside = layout.title(column).is_none() && column.abs_diff(layout.amount) == 1;
            is_stated |= role == Role::Contract || role == Role::Standard && !cell.is_empty();
            match role {
                Role::Contract if cell.is_empty() && token.is_some() => {
                    return Err(
                        refusal(&format!("an empty cell means SYN, not {}", units.main())).hint(ONE_ASSET)
                    );
                }
                _ if cell.is_empty() => {}
                Role::Standard => match (Standard::of(cell), token) {
                    (Some(Standard::Coin), None) | (Some(Standard::Token), Some(_)) => {}
                    (Some(Standard::Token), None) => {
                        return Err(refusal("it says erc20, but the row names no token"));
                    }
                    _ => {
                        return Err(refusal(&format!("{} does not fit {}", quote(cell), units.main()))
                            .hint(ONE_ASSET));
                    }
                },
                Role::Decimals if cell.parse().ok() == units.decimals_of("") => {}
                Role::Decimals => {
                    return Err(refusal(&format!("{} does not have {} decimals", units.main(), quote(cell))));
                }
                Role::Contract | Role::Asset if units.decimals_of(cell).is_some() => stated.push(cell),
                Role::Doubtful if units.decimals_of(cell) == units.decimals_of("") => {
                    others.push((column, role, cell));
                }
                Role::Contract | Role::Asset | Role::Doubtful
                    if token.is_some() && self.resolve_token_address(cell, MOST_TOKENS) == token => {}
                Role::Doubtful => {
                    return Err(
                        refusal(&format!("{} may name another asset or unit", quote(cell))).hint(RENAME)
                    );
                }
                Role::Contract | Role::Asset => {
                    let amount = quote(row.cell(layout.amount));
                    let unit = quote(cell);
                    let own = units.main();
                    let message =
                        format!("{amount} is in a foreign unit, {unit} by {}, not in {own}", place());
                    let hint = if chosen.is_some() { ONE_ASSET } else { NAME_IT };
                    return Err(Failure::usage(codes::FOREIGN_UNIT, message).hint(hint));
                }
                _ if is_beside && self.is_unit(cell, units) => stated.push(cell),
                _ if layout.title(column).is_none() && self.may_be_symbol(cell, is_beside, layout, units) => {
                    return Err(refusal(&format!("{} may be a foreign unit", quote(cell))).hint(
                        "if it is a note, add the header to,amount,note; if it is a token, add --token",
                    ));
                }
                _ => others.push((column, role, cell)),
            }
        }
        let cell = row.cell(layout.amount);
        let read = if layout.is_in_smallest_unit { Number::read_in_smallest_unit } else { Number::read };
        let number = read(cell, &stated, units)?;
        is_stated |= !stated.is_empty() || cell.ends_with(char::is_alphabetic);
        let amount = Amount { token, number, is_stated };
        match others.into_iter().find(|(_, role, cell)| self.names_other_asset(cell, *role, &amount, units)) {
            None => Ok(amount),
            Some((column, _, cell)) => {
                let place = layout.header.describe_column(column);
                let message = format!("{} in {place} may name another asset or unit", quote(cell));
                Err(Failure::usage(codes::FOREIGN_UNIT, message).hint(RENAME))
            }
        }
    }

    /// Rejects a caption above the table that specifies a different unit, such as `All amounts in EUR`.
    pub(super) fn check_caption_unit(&self, layout: &Layout, row: &Record) -> Outcome<()> {
        for cell in row.cells() {
            // A header that uses a different separator from the rows is classified as a caption, so check it
            // for units too.
            let stray = (!layout.has_header()).then(|| foreign_unit_in_caption(cell, self.units)).flatten();
            let after_in =
                words(cell).zip(words(cell).skip(1)).filter(|(word, _)| word.eq_ignore_ascii_case("in"));
            let mut places = after_in.map(|(_, word)| word).chain(cell.split(['(', ')', ':']).map(str::trim));
            let is_other = |word: &&str| {
                self.units.decimals_of(word) != self.units.decimals_of("") && self.is_unit(word, self.units)
            };
            if let Some(unit) =
                places.find(is_other).or(stray.as_deref()).or_else(|| self.other_asset_in(cell))
            {
                let message = format!("this title may give the amounts the unit {}", quote(unit));
                return Err(Failure::usage(codes::FOREIGN_UNIT, message)
                    .hint("put the unit into the amounts' own title, or delete the row"));
            }
        }
        Ok(())
    }

    /// Returns the token that the row's asset columns select. An address takes precedence over a name.
    fn named_token(&self, layout: &Layout, row: &Record) -> Outcome<Option<Rc<Named>>> {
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
        match cells.iter().find(|(_, cell)| cell.starts_with("0x")) {
            Some((column, cell)) => tokens
                .resolve(cell, MOST_TOKENS)
                .map(Some)
                .map_err(|failure| failure.with_location(&layout.header.describe_column(*column))),
            None => Ok(cells.iter().find_map(|(_, cell)| tokens.resolve(cell, MOST_TOKENS).ok())),
        }
    }

    /// Returns true if `cell`, from a note or an unrecognised column, names a different asset or unit from
    /// the one in which the row's `amount` would be paid.
    fn names_other_asset(&self, cell: &str, role: Role, amount: &Amount, units: &Units) -> bool {
        if let Some(places) = units.decimals_of(cell) {
            return places != amount.number.unit_decimals();
        }
        // A capitalised word such as Dai or Gold may be a person's name.
        let is_name = cell.starts_with(char::is_uppercase) && cell.chars().skip(1).all(char::is_lowercase);
        match Standard::of(cell) {
            _ if role == Role::Note && !is_like_a_symbol(cell) => !is_name && is_currency(cell),
            _ if role == Role::Note => self.is_unit(cell, units),
            Some(standard) => standard != amount.token.map_or(Standard::Coin, |_| Standard::Token),
            None if cell.starts_with("0x") && cell.len() == 42 => self
                .resolve_token_address(cell, MOST_SUSPECTS)
                .is_some_and(|token| Some(token) != amount.token),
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

    /// Returns the word in a caption above the table that names another asset, such as a token's address or
    /// the `USDC` in `USDC payouts`.
    fn other_asset_in<'c>(&self, cell: &'c str) -> Option<&'c str> {
        let chosen = self.tokens.and_then(|tokens| tokens.chosen);
        let declares_unit = cell.to_lowercase().contains("amounts in");
        words(cell).find(|word| {
            if word.starts_with("0x") {
                self.resolve_token_address(word, MOST_SUSPECTS).is_some_and(|token| Some(token) != chosen)
            } else {
                is_like_a_symbol(word)
                    && self.units.decimals_of(word).is_none()
                    && (declares_unit || self.is_unit(word, self.units))
            }
        })
    }

    /// Returns true if `word` is a unit of the native coin, a currency or a known token.
    pub(super) fn is_unit(&self, word: &str, own: &Units) -> bool {
        let mut known = self.tokens.iter().flat_map(|tokens| &tokens.known).chain([own]);
        is_coin_unit(word) || is_currency(word) || known.any(|units| units.decimals_of(word).is_some())
    }

    /// Returns true if `cell` is a number, with no unit or with any that [`Self::is_unit`] accepts.
    pub(super) fn is_amount_of_any_asset(&self, cell: &str) -> bool {
        let mut known = self.tokens.iter().flat_map(|tokens| &tokens.known).chain([self.units]);
        known.any(|units| Number::looks_like_amount(cell.trim_start_matches('\''), units))
    }

    fn resolve_token_address(&self, cell: &str, most: usize) -> Option<Address> {
        if is_coin_unit(cell) {
            return None;
        }
        let named = self.tokens?.resolve(cell, most).ok()?;
        Some(named.token.contract.address)
    }
}

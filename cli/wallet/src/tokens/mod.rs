//! Queries the metadata and balances of ERC-20 tokens, and encodes their transfers.
//!
//! Any token can claim any symbol, so the wallet identifies a token only by its address or by its name in the
//! address book. A symbol never selects a token, and is accepted as a unit only if it cannot be confused with
//! SYN, gwei or wei.

pub mod asset;
pub mod effect;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use alloy_dyn_abi::{DynSolType, DynSolValue};
use serde::Serialize;
use synod_api::codes;
use synod_api::types::{BlockReference, CallRequest, HistoryKinds};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_client::node::Node;
use synod_files::write::{Existing, write_private};
use synod_types::address::format_address;
use synod_types::{Address, Bytes, U256};

use crate::home::network::{Pin, proven_folder};
use crate::home::{Home, create_private_directory};
use crate::names::{Account, Name, Names};
use crate::session::Session;
use crate::session::pages::PAGE;
use crate::session::query_budget;
use crate::text::amount::{Units, decimal, is_coin_unit};
use crate::text::{count, escape_and_quote, escape_and_truncate};

const BALANCE_OF: [u8; 4] = [0x70, 0xa0, 0x82, 0x31];
const DECIMALS: [u8; 4] = [0x31, 0x3c, 0xe5, 0x67];
const SYMBOL: [u8; 4] = [0x95, 0xd8, 0x9b, 0x41];
const TRANSFER: [u8; 4] = [0xa9, 0x05, 0x9c, 0xbb];
/// The gas limit of each read-only call to a token. An untrusted contract could otherwise keep the node busy
/// for seconds.
const QUERY_GAS: u64 = 300_000;
/// The largest supported number of token decimals. With more, one whole token would not fit into 256 bits.
const MOST_DECIMALS: usize = 77;
/// The maximum length of a token symbol that can be used as a unit.
const UNIT_LENGTH: usize = 12;
/// The maximum number of history pages searched for tokens that have no name in the wallet.
const SEARCHED_PAGES: usize = 20;

/// An ERC-20 token contract and its metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Token {
    /// The token contract's address, and its name in the wallet.
    pub contract: Account,
    /// The symbol that the contract reports, which is untrusted and can be any text.
    pub symbol: String,
    /// The token's number of decimals, or 0 if the contract does not report it.
    pub decimals: usize,
    /// True if the contract implements `decimals()`, which is optional in ERC-20.
    pub has_decimals: bool,
}

/// A token amount with the token's metadata, as shown in the JSON output.
#[derive(Debug, Clone, Serialize)]
pub struct TokenAmount {
    name: Option<String>,
    address: String,
    symbol: String,
    decimals: usize,
    /// The amount in the token's smallest unit, as a decimal string.
    amount: String,
}

/// Returns the number of decimals that the wallet saved for `token` when it first used that token, if any. No
/// node is queried.
pub fn known_decimals(home: &Home, token: Address) -> Option<usize> {
    let network = Pin::new(&home.wallet()).read().ok()??;
    let path = decimals_file(&proven_folder(home, network.genesis_hash), token);
    synod_files::read::read_text(&path, 16).ok()?.trim().parse().ok()
}

fn decimals_file(folder: &Path, token: Address) -> PathBuf {
    folder.join(format!("decimals-{token}"))
}

impl Token {
    /// Resolves a token by name or address, and queries its metadata.
    ///
    /// # Errors
    /// Fails if there is no such contract, or if it is not an ERC-20 token.
    pub fn named(session: &Session, text: &str) -> Outcome<Self> {
        let contract =
            session.names.account(text).map_err(|failure| unknown_token_error(session, text, failure))?;
        let token = Self::query(session, &[contract.address])?.pop().flatten().ok_or_else(|| {
            let message = format!(
                "{} is not an ERC-20 token: it reports neither decimals nor balances",
                contract.name_or_address()
            );
            Failure::usage(codes::NOT_A_TOKEN, message)
                .hint("`synod wallet balance ACCOUNT` shows an account's tokens")
        })?;
        Ok(Self { contract, ..token })
    }

    /// Returns the tokens in the address book. A token whose decimals have changed since first use is
    /// omitted, with a warning.
    ///
    /// # Errors
    /// Fails if the node does not respond.
    pub fn in_book_with_unchanged_decimals(session: &Session) -> Outcome<Vec<Self>> {
        let is_unchanged = |token: &Self| {
            token.pin_decimals(session).map_err(|failure| session.node.warn(failure.to_string())).is_ok()
        };
        Ok(Self::in_book_unchecked(session)?.into_iter().filter(is_unchanged).collect())
    }

    /// Returns all ERC-20 tokens in the wallet's address book. Their decimals are as reported by the node,
    /// and are not compared with the values that the wallet saved at first use.
    pub fn in_book_unchecked(session: &Session) -> Outcome<Vec<Self>> {
        let mut seen = BTreeSet::new();
        let addresses = session.names.book().entries().iter().map(|entry| entry.address);
        let addresses: Vec<Address> = addresses.filter(|address| seen.insert(*address)).collect();
        let tokens = Self::query_metadata_with(&session.names, &addresses, |calls| {
            Ok(session.node.contract_call_outputs(calls)?)
        })?;
        Ok(tokens.into_iter().flatten().collect())
    }

    /// Queries each contract's symbol and decimals. The result has `None` for each contract that is not a
    /// token.
    ///
    /// # Errors
    /// Fails if the node does not respond, or if a token's decimals differ from those recorded at first use.
    pub fn query(session: &Session, addresses: &[Address]) -> Outcome<Vec<Option<Self>>> {
        let tokens = Self::query_metadata_with(&session.names, addresses, |calls| {
            Ok(session.node.contract_call_outputs(calls)?)
        })?;
        for (address, token) in addresses.iter().zip(&tokens) {
            let file = session.decimals.as_ref().map(|folder| decimals_file(folder, *address));
            if let Some(token) = token {
                token.pin_decimals(session)?;
            } else if let Some(file) = file.filter(|file| file.exists()) {
                let url = session.node.url();
                let message = format!("the node at {url} says that {address} is no longer a token");
                let hint = format!(
                    "query another node with --rpc; if several agree, delete {}, which holds only the token's decimals",
                    file.display()
                );
                return Err(Failure::new(Exit::Verification, codes::DECIMALS_CHANGED, message).hint(hint));
            }
        }
        Ok(tokens)
    }

    /// Saves the token's number of decimals on first use, and fails if a node later reports a different
    /// number. The light client cannot verify this number, and a false one would change every payment's
    /// amount by a power of ten.
    fn pin_decimals(&self, session: &Session) -> Outcome<()> {
        let Some(folder) = &session.decimals else { return Ok(()) };
        let path = decimals_file(folder, self.contract.address);
        let reported = self.decimals.to_string();
        if !path.exists() {
            create_private_directory(folder)?;
            match write_private(&path, reported.as_bytes(), Existing::Keep) {
                Err(error) if !path.exists() => return Err(Failure::file(&path, &error)),
                _ => {}
            }
        }
        let first = synod_files::read::read_text(&path, 16)?;
        if first.trim() == reported {
            return Ok(());
        }
        let url = session.node.url();
        let name = self.contract.name_or_address();
        let first = escape_and_truncate(first.trim());
        let message = format!(
            "the node at {url} says that {name} has {reported} decimals, but it had {first} at its first use"
        );
        let hint = format!(
            "query another node with --rpc; if several agree on {reported}, delete {}, after which amounts are read with the new decimals",
            path.display()
        );
        Err(Failure::new(Exit::Verification, codes::DECIMALS_CHANGED, message).hint(hint))
    }

    /// Returns the output line that shows the token's decimals before a payment.
    pub fn decimals_line(&self) -> String {
        format!(
            "  token    {} has {}",
            self.contract.name_or_address(),
            count(self.decimals as u64, "decimal")
        )
    }

    /// Queries tokens for display only, without storing or checking their decimals. Contracts that are not tokens
    /// are omitted.
    ///
    /// # Errors
    /// Fails if the node does not respond.
    pub fn query_unpinned(node: &Node, names: &Names, addresses: &[Address]) -> Outcome<Vec<Self>> {
        let tokens =
            Self::query_metadata_with(names, addresses, |calls| Ok(node.contract_call_outputs(calls)?))?;
        Ok(tokens.into_iter().flatten().collect())
    }

    fn query_metadata_with(
        names: &Names,
        addresses: &[Address],
        ask: impl FnOnce(&[(CallRequest, BlockReference)]) -> Outcome<Vec<Option<Bytes>>>,
    ) -> Outcome<Vec<Option<Self>>> {
        // ERC-721 also has `balanceOf`, but reverts for the zero address, which tells the two standards
        // apart.
        let three = |to: &Address| {
            [
                call_request(*to, DECIMALS.into()),
                call_request(*to, SYMBOL.into()),
                balance_of_request(*to, Address::ZERO),
            ]
        };
        let questions = addresses.iter().flat_map(three).map(|call| (call, BlockReference::Latest));
        let answers = ask(&Vec::from_iter(questions))?;
        let token = |(address, [decimals, symbol, balance]): (&Address, &[Option<Bytes>; 3])| {
            let contract = Account { name: names.title(*address)?, address: *address };
            let places = decimals.as_ref().and_then(number).and_then(|places| usize::try_from(places).ok());
            let places = places.filter(|places| *places <= MOST_DECIMALS);
            let decimals = places.unwrap_or_default();
            let has_decimals = places.is_some();
            let symbol = symbol.as_ref().map_or_default(decode_symbol);
            let is_token = has_decimals || balance.as_ref().and_then(number).is_some();
            Ok(is_token.then_some(Self { contract, symbol, decimals, has_decimals }))
        };
        addresses.iter().zip(answers.as_chunks().0).map(token).collect()
    }

    /// Queries the metadata of contracts that appear in token transfers, within the session's time budget. A
    /// contract that reports nothing gets 0 decimals, so its amounts are shown in the smallest unit.
    ///
    /// # Errors
    /// Fails if the node does not respond.
    pub fn query_within_budget(session: &Session, addresses: &[Address]) -> Outcome<Vec<Self>> {
        let or_bare = |(address, token): (&Address, Option<Self>)| {
            let contract = Account { name: session.names.title(*address)?, address: *address };
            Ok(token.unwrap_or(Self { contract, symbol: String::new(), decimals: 0, has_decimals: false }))
        };
        let tokens = Self::query_metadata_with(&session.names, addresses, |calls| {
            query_budget::call_within_budget(session, calls)
        })?;
        addresses.iter().zip(tokens).map(or_bare).collect()
    }

    /// Describes a token without a node. If the wallet has not saved its decimals, amounts are in the smallest unit.
    pub fn offline(home: &Home, names: &Names, address: Address) -> Outcome<Self> {
        let decimals = known_decimals(home, address);
        Ok(Self {
            contract: Account { name: names.title(address)?, address },
            symbol: String::new(),
            decimals: decimals.unwrap_or_default(),
            has_decimals: decimals.is_some(),
        })
    }

    /// Returns the units accepted for this token: its symbol and its name, unless they clash with a unit of
    /// the native coin.
    pub fn units(&self) -> Units {
        let symbol = self.safe_symbol().map(str::to_owned);
        let name = Some(self.contract.name_or_address()).filter(|name| !is_coin_unit(name));
        Units::named(symbol.into_iter().chain(name).chain(["tokens".to_owned()]), self.decimals)
    }

    /// Encodes the call data for ERC-20 `transfer(to, amount)`.
    pub fn encode_transfer(to: Address, amount: U256) -> Bytes {
        [&TRANSFER, to.into_word().as_slice(), &amount.to_be_bytes::<32>()].concat().into()
    }

    /// Decodes the recipient and amount from the call data of an ERC-20 `transfer`. Returns `None` for any
    /// other data.
    pub fn decode_transfer(data: &[u8]) -> Option<(Address, U256)> {
        let words = data.strip_prefix(&TRANSFER).filter(|words| words.len() == 64)?;
        Some((Address::from_slice(&words[12..32]), U256::from_be_slice(&words[32..])))
    }

    /// Returns a warning if the token does not report its decimals, so that amounts are read in its smallest
    /// unit.
    pub fn decimals_warning(&self) -> Option<String> {
        let name = self.contract.name_or_address();
        (!self.has_decimals)
            .then(|| format!("{name} does not report its decimals, so amounts are in its smallest unit"))
    }

    /// Queries the token balance of `holder`, in the smallest unit.
    ///
    /// # Errors
    /// Fails if the node does not respond, or if the contract returns no balance.
    pub fn balance(&self, session: &Session, holder: Address, at: BlockReference) -> Outcome<U256> {
        let mut outputs =
            session.node.contract_call_outputs(&[(balance_of_request(self.contract.address, holder), at)])?;
        outputs.pop().flatten().as_ref().and_then(number).ok_or_else(|| {
            let message = format!(
                "{} is not an ERC-20 token: it does not report balances",
                self.contract.name_or_address()
            );
            Failure::usage(codes::NOT_A_TOKEN, message)
        })
    }

    /// Returns the token's symbol if it is safe to use as a unit: a short ASCII word other than SYN, gwei or
    /// wei.
    pub fn safe_symbol(&self) -> Option<&str> {
        let symbol = self.symbol.as_str();
        let is_word = symbol.starts_with(|first: char| first.is_ascii_alphabetic())
            && symbol.len() <= UNIT_LENGTH
            && symbol.bytes().all(|byte| byte.is_ascii_alphanumeric());
        (is_word && !is_coin_unit(symbol)).then_some(symbol)
    }

    /// Appends the token's symbol and name to a number, such as `12.5 GLD (gold)`. An unnamed token is
    /// identified by its address.
    pub fn with_unit(&self, number: &str) -> String {
        match (&self.contract.name, self.safe_symbol()) {
            (Some(name), Some(unit)) => format!("{number} {unit} ({name})"),
            (Some(name), None) => format!("{number} of token {name}"),
            (None, _) => {
                let claim = escape_and_quote(&escape_and_truncate(&self.symbol));
                format!("{number} of token {}, which calls itself {claim}", self.contract.name_or_address())
            }
        }
    }

    /// Formats an amount, given in the smallest unit, as text such as `12.5 GLD (gold)`.
    pub fn format_amount(&self, amount: U256) -> String {
        self.with_unit(&decimal(amount, self.decimals))
    }

    /// Returns an amount together with the token's metadata, for the JSON output.
    pub fn amount_with_metadata(&self, amount: U256) -> TokenAmount {
        TokenAmount {
            name: self.contract.name.as_ref().map(Name::to_string),
            address: format_address(&self.contract.address),
            symbol: self.symbol.clone(),
            decimals: self.decimals,
            amount: amount.to_string(),
        }
    }
}

/// Queries the balance of `holder` in each token. The result has `None` for each contract that returns no
/// balance.
///
/// # Errors
/// Fails if the node does not respond.
pub fn balances(
    session: &Session,
    tokens: &[Address],
    holder: Address,
    at: BlockReference,
) -> Outcome<Vec<Option<U256>>> {
    let questions = Vec::from_iter(tokens.iter().map(|token| (balance_of_request(*token, holder), at)));
    Ok(query_budget::call_within_budget(session, &questions)?
        .iter()
        .map(|output| number(output.as_ref()?))
        .collect())
}

/// Builds the read-only call `balanceOf(holder)` to `token`.
pub fn balance_of_request(token: Address, holder: Address) -> CallRequest {
    call_request(token, [&BALANCE_OF, holder.into_word().as_slice()].concat().into())
}

/// Decodes the first 32 bytes of a call's output as a number. Extra bytes are ignored, because some proxies
/// return them.
pub fn number(output: &Bytes) -> Option<U256> {
    output.get(..32).map(U256::from_be_slice)
}

/// The ERC-20 tokens in which an account has a non-zero balance.
#[derive(Debug, Default)]
pub struct Holdings {
    /// The account's balances in the tokens that have a name in the wallet.
    pub known: Vec<(Token, U256)>,
    /// The addresses of unnamed tokens found in the account's recent transfers. `None` if the search failed.
    pub others: Option<Vec<Address>>,
    /// The error, if any, that interrupted the search of the account's history for tokens that are not saved
    /// in the wallet.
    pub failure: Option<Failure>,
}

impl Holdings {
    /// Queries the balances of `holder` in the `known` tokens, and searches its history for other tokens.
    ///
    /// # Errors
    /// Fails if the node does not respond.
    pub fn query(session: &Session, known: &[Token], holder: Address, at: BlockReference) -> Outcome<Self> {
        let addresses: Vec<Address> = known.iter().map(|token| token.contract.address).collect();
        let held = |amount: Option<U256>| amount.filter(|amount| !amount.is_zero());
        let amounts = balances(session, &addresses, holder, at)?;
        let known =
            known.iter().zip(amounts).filter_map(|(token, amount)| Some((token.clone(), held(amount)?)));
        let search = || {
            let mut others = recently_transferred_tokens(session, holder)?;
            others.retain(|other| !addresses.contains(other));
            let amounts = balances(session, &others, holder, at)?;
            let others = others.into_iter().zip(amounts).filter(|(_, amount)| held(*amount).is_some());
            Ok(Some(others.map(|(other, _)| other).collect()))
        };
        let (others, failure) =
            search().map_or_else(|failure| (None, Some(failure)), |others| (others, None));
        Ok(Self { known: known.collect(), others, failure })
    }
}

/// Returns the token contracts in an account's recent transfers.
fn recently_transferred_tokens(session: &Session, holder: Address) -> Outcome<Vec<Address>> {
    let mut tokens = BTreeSet::new();
    let mut cursor = None;
    for _ in 0..SEARCHED_PAGES {
        let page = session.node.history(holder, cursor.as_deref(), PAGE, HistoryKinds::DistinctTokens)?;
        tokens.extend(page.items.iter().filter_map(|item| item.token));
        cursor = page.next_cursor;
        if cursor.is_none() {
            break;
        }
    }
    Ok(tokens.into_iter().collect())
}

fn call_request(to: Address, data: Bytes) -> CallRequest {
    CallRequest { to: Some(to), data, gas_limit: Some(QUERY_GAS), ..CallRequest::default() }
}

/// Decodes the output of `symbol()`, which is a string, or `bytes32` in early tokens.
fn decode_symbol(output: &Bytes) -> String {
    match (output.get(..32), DynSolType::String.abi_decode(output)) {
        (Some(word), _) if word[0] != 0 => String::from_utf8_lossy(word).trim_end_matches('\0').to_owned(),
        (_, Ok(DynSolValue::String(symbol))) => symbol,
        _ => String::new(),
    }
}

/// Improves the error for an unknown token name, in case the user typed a symbol instead.
fn unknown_token_error(session: &Session, text: &str, failure: Failure) -> Failure {
    if failure.code() != codes::UNKNOWN_NAME {
        return failure;
    }
    let known = Token::in_book_with_unchanged_decimals(session).unwrap_or_default();
    let names = |fits: &dyn Fn(&&Token) -> bool| {
        known.iter().filter(fits).map(|token| token.contract.name_or_address()).collect::<Vec<_>>()
    };
    let claimants = names(&|token| token.symbol.eq_ignore_ascii_case(text));
    let all = names(&|_| true);
    let add = "`synod contract add NAME ADDRESS` gives a token a name";
    let hint = match () {
        () if is_coin_unit(text) => "omit --token to pay in SYN".to_owned(),
        () if !claimants.is_empty() => {
            format!(
                "any token can claim any symbol, so use the token's name: --token {}",
                claimants.join(" or --token ")
            )
        }
        () if all.is_empty() => add.to_owned(),
        () => format!("this wallet knows {}; {add}", all.join(", ")),
    };
    Failure::failed(codes::UNKNOWN_TOKEN, format!("there is no token called {} here", escape_and_quote(text)))
        .hint(hint)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_symbol_cannot_impersonate_the_native_coin_or_a_known_token() {
        let formatted = |name: &str, symbol: &str| {
            let contract = Account { name: name.parse().ok(), address: Address::repeat_byte(0x11) };
            Token { contract, symbol: symbol.to_owned(), decimals: 2, has_decimals: true }
                .format_amount(U256::from(1250))
        };
        assert_eq!(formatted("gold", "GLD"), "12.5 GLD (gold)");
        for symbol in ["SYN", "Syn", "gwei", "SУN", "SYN ", "000", ""] {
            assert_eq!(formatted("fake", symbol), "12.5 of token fake", "{symbol}");
        }
        assert_eq!(
            formatted("", "GLD"),
            format!("12.5 of token 0x{}, which calls itself \"GLD\"", "1".repeat(40))
        );
    }
}

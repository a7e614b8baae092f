//! `synod wallet balance` shows the spendable, immature, pending and token balances of accounts.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::types::{AccountView, BlockReference};
use synod_client::failure::{Failure, Outcome};
use synod_client::{Check, Checked};
use synod_types::U256;
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_wallet::home::network::Network;
use synod_wallet::keys::keystore::Sorted;
use synod_wallet::names::Account;
use synod_wallet::payments::draft::Wei;
use synod_wallet::session::maturity::Maturity;
use synod_wallet::tokens::{Holdings, Token, TokenAmount};

use crate::amount::decimal;
use crate::client::checks::{CheckFlags, verification_note};
use crate::context::Context;
use crate::node_flags::with_node_flags;
use crate::output::count;

/// The maximum number of token addresses listed under an account's balance, for tokens that the user has not
/// saved under a name.
const LISTED: usize = 3;

/// Show account balances: spendable, immature, pending, and tokens
///
/// The immature balance consists of mining rewards whose blocks are not yet settled. The pending amounts are
/// what transactions in the mempool may debit or credit. A token's balance is shown if its contract has a
/// name in this wallet.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet balance alice\n  synod wallet balance alice --linearizable\n  synod wallet balance 0x305498f8e08BC65DBacb4514475E01AFbE03f575 --json"
)]
pub(crate) struct Balance {
    /// Accounts to show (names or addresses) [default: all accounts in this wallet]
    #[arg(value_name = "ACCOUNT")]
    accounts: Vec<String>,
    /// Confirm with a quorum of members, so that the balance reflects every transaction already final on any
    /// node
    #[arg(long)]
    linearizable: bool,
    #[command(flatten)]
    checks: CheckFlags,
}

#[derive(Debug, Serialize)]
struct Balances {
    accounts: Vec<Held>,
    network: Network,
    height: u64,
    /// The light client's verification result for all listed balances. It is "unproven" if any balance could
    /// not be verified.
    #[serde(flatten)]
    check: Check,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Held {
    name: Option<String>,
    address: String,
    spendable: Wei,
    immature: Wei,
    /// The time at which the immature mining rewards become spendable.
    maturity: Option<Maturity>,
    pending_out: Wei,
    pending_in: Wei,
    nonce: u64,
    pending_nonce: u64,
    /// True if `spendable` and `nonce` were verified with a proof.
    checked: bool,
    /// The account's balances in the tokens that have a name in this wallet.
    tokens: Vec<TokenAmount>,
    /// The contract addresses of tokens that the account holds but the user has not saved under a name.
    /// `null` if the node does not report them.
    other_tokens: Option<Vec<String>>,
    #[serde(skip)]
    token_lines: Vec<String>,
}

impl Balance {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let session = context.read_only_session()?;
        let accounts: Vec<Account> = if self.accounts.is_empty() {
            let Sorted { keys, damaged } = context.keystore()?.readable_and_damaged()?;
            for (_, failure) in damaged {
                context.output.warning(failure);
            }
            keys.into_iter().map(|key| Account { address: key.address(), name: Some(key.name) }).collect()
        } else {
            self.accounts.iter().map(|text| session.names.account(text)).collect::<Outcome<_>>()?
        };
        let warnings = Vec::from_iter((!self.linearizable).then(|| session.lag_warning()).flatten());
        let mut balances = Balances {
            accounts: Vec::new(),
            network: session.network.clone(),
            height: session.status.head.height.0,
            check: Check::Skipped,
            warnings,
        };
        // Token contracts are untrusted code, so their failures must not prevent showing the balances.
        let mut warn = |failure: Failure| balances.warnings.push(format!("tokens may be missing: {failure}"));
        let known = Token::in_book_with_unchanged_decimals(&session).map_err(&mut warn).unwrap_or_default();
        for account in &accounts {
            let Checked { value: view, check } =
                session.node.checked_account(account.address, self.linearizable)?;
            context.checking.require_proof_if_checked(&check)?;
            let checked = check.is_proven();
            if !matches!(balances.check, Check::Unproven(_)) {
                balances.check = check;
            }
            let at =
                if self.linearizable { BlockReference::Height(view.height) } else { BlockReference::Latest };
            balances.height = view.height.0;
            let tokens = Holdings::query(&session, &known, account.address, at);
            let tokens = tokens.map_err(&mut warn).unwrap_or_default();
            tokens.failure.iter().cloned().for_each(&mut warn);
            balances.accounts.push(Held::new(
                account,
                &view,
                checked,
                Maturity::query(&session, &view)?,
                &tokens,
            ));
        }
        balances.warnings.extend(session.questions.warning());
        // The client has already printed its own warnings, so add them only to the JSON output.
        let unsaid = balances.warnings.clone();
        balances.warnings.extend(session.node.take_warnings());
        context.output.result(&balances);
        unsaid.iter().for_each(|warning| context.output.warning(warning));
        Ok(())
    }
}

impl Held {
    fn new(
        account: &Account,
        view: &AccountView,
        checked: bool,
        maturity: Option<Maturity>,
        tokens: &Holdings,
    ) -> Self {
        let line = |(token, amount): &(Token, U256)| {
            token.with_unit(&format!("{:>24}", decimal(*amount, token.decimals)))
        };
        Self {
            name: account.name.as_ref().map(ToString::to_string),
            address: format_address(&account.address),
            spendable: Wei(view.balance),
            immature: Wei(view.immature),
            maturity,
            pending_out: Wei(view.pending_out),
            pending_in: Wei(view.pending_in),
            nonce: view.nonce,
            pending_nonce: view.pending_nonce,
            checked,
            tokens: tokens.known.iter().map(|(token, amount)| token.amount_with_metadata(*amount)).collect(),
            other_tokens: tokens.others.as_ref().map(|others| others.iter().map(format_address).collect()),
            token_lines: tokens.known.iter().map(line).collect(),
        }
    }
}

impl fmt::Display for Balances {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.accounts.is_empty() {
            return formatter.write_str("no accounts yet; create one: synod wallet new NAME");
        }
        for held in &self.accounts {
            writeln!(formatter, "{held}")?;
        }
        write!(
            formatter,
            "at block {} of {}{}",
            self.height,
            self.network.title(),
            verification_note(&self.check)
        )
    }
}

impl fmt::Display for Held {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => writeln!(formatter, "{name}  {}", self.address)?,
            None => writeln!(formatter, "{}", self.address)?,
        }
        let total = if self.immature.0.is_zero() {
            U256::ZERO
        } else {
            self.spendable.0.saturating_add(self.immature.0)
        };
        let lines = [
            ("spendable", self.spendable, ""),
            ("immature", self.immature, ""),
            ("together", Wei(total), ""),
            ("pending", self.pending_out, "-"),
            ("pending", self.pending_in, "+"),
        ];
        let widths = lines.iter().map(|(_, Wei(amount), sign)| sign.len() + format_syn(*amount).len());
        let width = widths.max().unwrap_or_default();
        for (index, (title, Wei(amount), sign)) in lines.into_iter().enumerate() {
            if index == 0 || !amount.is_zero() {
                write!(formatter, "  {title:<10} {:>width$} SYN", format!("{sign}{}", format_syn(amount)))?;
                if title == "immature"
                    && let Some(maturity) = self.maturity
                {
                    write!(formatter, "  {maturity}")?;
                }
                writeln!(formatter)?;
            }
        }
        for line in &self.token_lines {
            writeln!(formatter, "  {:<10} {line}", "token")?;
        }
        let others = self.other_tokens.as_deref().unwrap_or_default();
        if others.is_empty() {
            return Ok(());
        }
        let tokens = count(others.len() as u64, "other token");
        let more = if others.len() > LISTED { ", …" } else { "" };
        writeln!(
            formatter,
            "  and {tokens} without a name here: {}{more}",
            others[..others.len().min(LISTED)].join(", ")
        )?;
        writeln!(
            formatter,
            "  anyone can send you tokens; to show a token that you trust: {}",
            with_node_flags("synod contract add NAME ADDRESS")
        )
    }
}

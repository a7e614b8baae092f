//! Provides the journals and names for a listing: checked against a node if one responds, or else as they are stored.

use std::collections::BTreeSet;

use synod_client::failure::{Exit, Outcome};
use synod_types::Address;
use synod_wallet::home::Home;
use synod_wallet::home::network::{Network, Pin};
use synod_wallet::names::{Account, Names};
use synod_wallet::payments::payer::Payer;
use synod_wallet::payments::store::Store;
use synod_wallet::tokens::Token;
use synod_wallet::tokens::asset::{Assets, Transfer};

use crate::context::{Context, Session};
use crate::paying::hints::step_before_rerun;

#[derive(Clone, Copy)]
pub(super) enum Source<'a> {
    Node(&'a Session),
    Journal(&'a Offline),
}

/// What the wallet knows without a node.
pub(super) struct Offline {
    home: Home,
    network: Network,
    names: Names,
    warning: String,
}

/// Runs `list` with a node, or with the journals alone if no node responds.
pub(super) fn with_node_or_journals(
    context: &Context,
    list: impl FnOnce(Source<'_>) -> Outcome<()>,
) -> Outcome<()> {
    let failure = match context.read_only_session() {
        Ok(session) => return list(Source::Node(&session)),
        Err(failure) => failure,
    };
    if failure.exit() != Exit::Unreachable {
        return Err(failure);
    }
    let Some(network) = Pin::new(&context.wallet_directory()?).read()? else { return Err(failure) };
    let warning =
        format!("unchecked: this is only the wallet's journal, and may be out of date, because {failure}");
    context.output.warning(&warning);
    let home = context.home()?;
    let names = Names::on(home.clone(), &network);
    list(Source::Journal(&Offline { home, network, names, warning }))
}

impl<'a> Source<'a> {
    pub(super) fn is_journal_only(self) -> bool {
        matches!(self, Self::Journal(_))
    }

    /// Returns the account given with `--from`, or by default every account that has a payment journal.
    pub(super) fn senders(self, context: &Context, from: Option<&str>) -> Outcome<BTreeSet<Address>> {
        let network = match self {
            Self::Node(session) => &session.network,
            Self::Journal(offline) => &offline.network,
        };
        match from {
            Some(from) => Ok([self.names().account(from)?.address].into()),
            None => Store::accounts(&context.wallet_directory()?, network),
        }
    }

    /// Reads an account's journal, and warns if the chain lacks its receipts.
    pub(super) fn read_journal(self, context: &Context, sender: Address) -> Outcome<Store> {
        let session = match self {
            Self::Node(session) => session,
            Self::Journal(offline) => return Store::read(&offline.home.wallet(), &offline.network, sender),
        };
        let mut payer =
            Payer::open_read_only(session, &context.wallet_directory()?, sender, &context.output)?;
        if let Some(problem) = payer.synchronise_for_listing()? {
            session.node.warn(format!(
                "{}; {}",
                problem.failure,
                step_before_rerun(&problem).unwrap_or_default()
            ));
        }
        Ok(payer.store)
    }

    pub(super) fn assets(self, tokens: BTreeSet<Address>) -> Outcome<Assets> {
        Ok(Assets::new(match self {
            Self::Node(session) => Token::query_within_budget(session, &Vec::from_iter(tokens))?,
            Self::Journal(Offline { home, names, .. }) => {
                tokens.into_iter().map(|token| Token::offline(home, names, token)).collect::<Outcome<_>>()?
            }
        }))
    }

    /// Returns the wallet's name for an account, or its address if it has no name.
    pub(super) fn name_or_address(self, address: Address) -> Outcome<String> {
        Ok(Account { name: self.names().title(address)?, address }.name_or_address())
    }

    /// Describes a transfer, such as `12.5 SYN to alice`.
    pub(super) fn describe_transfer(self, transfer: Transfer) -> Outcome<String> {
        let assets = self.assets(BTreeSet::from_iter(transfer.token))?;
        Ok(format!(
            "{} to {}",
            assets.of(transfer.token).format_amount(transfer.amount),
            self.name_or_address(transfer.to)?
        ))
    }

    /// Returns the warnings for the JSON result. They have been printed already.
    pub(super) fn take_warnings(self) -> Vec<String> {
        match self {
            Self::Node(session) => session.node.take_warnings(),
            Self::Journal(offline) => vec![offline.warning.clone()],
        }
    }

    pub(super) fn warn_of_lag(self, context: &Context) {
        if let Self::Node(session) = self
            && let Some(lag) = session.lag_warning()
        {
            context.output.warning(lag);
        }
    }

    fn names(self) -> &'a Names {
        match self {
            Self::Node(session) => &session.names,
            Self::Journal(offline) => &offline.names,
        }
    }
}

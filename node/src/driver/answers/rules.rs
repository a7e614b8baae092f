//! Implements `synod_rules`, which returns the chain rules, the allowlists and the coin supply after a block.

use synod_api::types::{BlockReference, ListedAccountView, ListedNodeView, Refusal, RulesView};
use synod_ledger::execution::lists::{self, Listing, Register};
use synod_ledger::state::StateRead;
use synod_types::Address;

use super::backend::NodeBackend;
use super::refusals;

/// The maximum number of allowlisted accounts in one response.
const ACCOUNTS: usize = 10_000;

impl NodeBackend {
    pub(super) fn read_rules(
        &self,
        only: Option<Address>,
        at: Option<BlockReference>,
    ) -> Result<RulesView, Refusal> {
        let (height, hash) = self.resolve_block(at.unwrap_or(BlockReference::Latest))?;
        let reader = self.chain.reader();
        let block = reader.state_at(height).map_err(refusals::no_state)?;
        if block.hash != hash {
            return Err(refusals::not_on_best_chain(hash));
        }
        let rules = reader.rules_after(&block);
        let state = &block.view;
        let Register { since, nodes } = Register::of(state);
        let system = state.system();
        let listed: Vec<_> = match only {
            Some(account) => {
                Listing::of(state, &account).map(|listing| (account, listing)).into_iter().collect()
            }
            None => lists::accounts(state).take(ACCOUNTS).collect(),
        };
        let account = |(address, Listing { role, since, .. })| ListedAccountView { address, role, since };
        Ok(RulesView {
            height,
            settings: rules.settings(),
            since,
            nodes: nodes
                .into_iter()
                .map(|(name, (peer_id, since))| ListedNodeView { name, peer_id, since })
                .collect(),
            accounts: listed.into_iter().map(account).collect(),
            listed_accounts: lists::count(state),
            mintable: rules.mintable,
            issued: system.issued,
            burnt: system.burnt,
            supply: reader.genesis().supply().saturating_add(system.issued).saturating_sub(system.burnt),
        })
    }
}

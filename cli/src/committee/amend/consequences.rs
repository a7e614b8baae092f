//! Checks the effects of rule amendments before they are signed or submitted.
//!
//! An amendment is rejected if the ledger would reject it, if a member's release does not support it, or if
//! nobody could pay for another change afterwards. Warnings list the nodes and accounts that would lose
//! access.
//!
//! Other warnings name a former member's node that stays on the allowlist, and a change after which no
//! account could pay the fee for another change.

use synod_api::codes;
use synod_api::types::{FollowerView, MemberAnswer, ReadinessView, ReadyMemberView, RulesView};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_ledger::execution::amend::Constitution;
use synod_ledger::execution::lists::Register;
use synod_types::Height;
use synod_types::amount::format_syn;
use synod_types::committee::{COMMITTEE_ADDRESS, CommitteeChange};
use synod_types::rules::{Amendment, Role, RuleError, Setting, Who};
use synod_wallet::names::Signer;

use crate::committee::change::CurrentCommittee;
use crate::context::Context;
use crate::output::{count, escape_line};
use crate::review::{Review, fee_for_largest_change};

/// The chain's rules before and after a proposed set of amendments.
pub(in crate::committee) struct Amended {
    before: RulesView,
    after: Constitution,
    amendments: Vec<Amendment>,
}

/// Returns warnings about the chain rules and allowlists that would apply after the committee change, such as
/// fees that no account can afford. Rules that the change leaves as they are get checked too.
pub(in crate::committee) fn review(
    current: &CurrentCommittee,
    change: &CommitteeChange,
    amended: Option<&Amended>,
) -> Outcome<Vec<String>> {
    let rules = current.rules(Some(COMMITTEE_ADDRESS))?;
    let members = current.session.node.validators()?.members.into_iter();
    let leaving = members.filter(|old| change.members.iter().all(|member| member.key != old.key));
    let mut review = Review {
        settings: rules.settings,
        most_money: rules.supply,
        nodes: rules.nodes.into_iter().map(|node| (node.name, node.peer_id)).collect(),
        leaving: leaving.map(|member| (member.name, member.peer_id)).collect(),
    };
    if let Some(amended) = amended {
        review.settings = amended.after.settings.clone();
        review.nodes.retain(|name, _| amended.after.register.nodes.contains_key(name));
    }
    let mut warnings = review.warnings("mint first, or keep the fees lower");
    warnings.extend(amended.and_then(Amended::submitter_warning));
    Ok(warnings)
}

impl Amended {
    /// Computes the chain rules that would apply after `change`. Returns `None` if the change amends no
    /// rules, for example if it only adds a validator.
    ///
    /// # Errors
    /// Fails if the ledger would reject the amendments.
    pub(in crate::committee) fn by(
        current: &CurrentCommittee,
        change: &CommitteeChange,
    ) -> Outcome<Option<Self>> {
        let amendments = change.amendments();
        if amendments.is_empty() {
            return Ok(None);
        }
        let before = current.rules(None)?;
        let nodes = before.nodes.iter().map(|node| (node.name.clone(), (node.peer_id, node.since))).collect();
        let present = Constitution {
            settings: before.settings.clone(),
            register: Register { since: before.since.clone(), nodes },
            testnet: current.session.network.testnet,
            mintable: before.mintable,
            issued: before.issued,
        };
        let after = present.amended(&amendments, Height(0)).map_err(|error| {
            let failure = Failure::new(Exit::Refused, codes::BAD_RULES, error.to_string());
            match error {
                RuleError::FreeForAll if !present.settings.free => failure.hint(
                    "list the senders with `synod validator allow account`, then set both: free=true senders=listed",
                ),
                RuleError::FreeForAll => failure.hint("set both: free=false senders=all"),
                _ => failure,
            }
        })?;
        Ok(Some(Self { before, after, amendments }))
    }

    /// Returns a human-readable description of the proposed changes to the chain's rules.
    pub(in crate::committee) fn words(&self, current: &CurrentCommittee) -> String {
        super::descriptions::of(current, &self.before, &self.amendments)
    }

    /// Rejects a rule change if a validator that stays in the committee runs a Synod release that does not
    /// support it. Also warns about non-voting nodes and accounts that would lose access.
    pub(in crate::committee) fn check(
        &self,
        context: &Context,
        readiness: &ReadinessView,
        change: &CommitteeChange,
    ) -> Outcome<()> {
        let stays =
            |reported: &&ReadyMemberView| change.members.iter().any(|member| member.key == reported.key);
        let (absent, asked): (Vec<_>, Vec<_>) = readiness
            .members
            .iter()
            .filter(stays)
            .partition(|member| member.answer == MemberAnswer::NotConnected);
        for name in self.amendments.iter().map(Amendment::name) {
            let lacking: Vec<_> =
                asked.iter().copied().filter(|member| !member.rules.contains(&name)).collect();
            if !lacking.is_empty() {
                let message =
                    format!("the release of {} does not know the rule {name}", join_names(&lacking));
                return Err(Failure::new(Exit::Refused, codes::OLD_RELEASE, message)
                    .hint("update synod on each of those nodes, restart it, and try again"));
            }
        }
        if !absent.is_empty() {
            let names = join_names(&absent);
            context.output.warning(format_args!(
                "{names} could not be queried; a node on an older release will stop at this change"
            ));
        }
        self.node_warnings(&asked)
            .into_iter()
            .chain(self.account_warning())
            .for_each(|line| context.output.warning(line));
        Ok(())
    }

    fn node_warnings(&self, members: &[&ReadyMemberView]) -> Vec<String> {
        let mut followers: Vec<&FollowerView> = members.iter().flat_map(|member| &member.followers).collect();
        followers.sort_by_key(|follower| follower.peer_id);
        followers.dedup_by_key(|follower| follower.peer_id);
        let closes = self.after.settings.closed && !self.before.settings.closed;
        let is_listed = |follower: &FollowerView| {
            self.after.register.nodes.values().any(|(id, _)| *id == follower.peer_id)
        };
        let mut lines = Vec::new();
        for follower in followers.into_iter().filter(|follower| closes && !is_listed(follower)) {
            let id = follower.peer_id;
            let ip = escape_line(&follower.ip);
            lines.push(format!(
                "the follower at {ip} will be cut off; to keep it: synod validator allow node NAME --peer {id}"
            ));
        }
        let open: Vec<_> = members.iter().copied().filter(|member| !member.has_tokens).collect();
        if closes && !open.is_empty() {
            lines.push(format!(
                "the RPC and the explorer of {} require no token, so anyone who can reach them can \
                 read the chain; see `synod node token --help` to restrict access",
                join_names(&open)
            ));
        }
        let is_denied =
            |member: &&&ReadyMemberView| self.amendments.contains(&Amendment::DenyNode(member.name.clone()));
        lines.extend(members.iter().find(is_denied).map(|member| {
            format!(
                "{} may still connect as a member; use `synod validator remove` to revoke that",
                escape_line(&member.name)
            )
        }));
        let allows = self
            .amendments
            .iter()
            .any(|amendment| matches!(amendment, Amendment::AllowNode(..) | Amendment::DenyNode(_)));
        if allows && !self.after.settings.closed {
            lines.push("every node may connect until `synod validator set closed=true`".to_owned());
        }
        lines
    }

    fn account_warning(&self) -> Option<String> {
        let after = &self.after.settings;
        let listed = self.before.listed_accounts;
        self.amendments.iter().find_map(|amendment| match amendment {
            Amendment::Set(Setting::Senders(Who::Listed)) => Some(format!(
                "the list has {}, and no other account can send afterwards; add more with `synod \
                 validator allow account`",
                count(listed, "account")
            )),
            Amendment::AllowAccount(_, Role::Deploy) if after.deployers == Who::Listed => None,
            Amendment::AllowAccount(..) | Amendment::DenyAccount(_) if after.senders == Who::All => {
                Some("every account may send until `synod validator set senders=listed`".to_owned())
            }
            _ => None,
        })
    }

    fn raises_fees_or_disables_ethereum(&self) -> bool {
        let before = &self.before.settings;
        let after = &self.after.settings;
        let ends_ethereum = before.ethereum_transactions && !after.ethereum_transactions;
        !after.free && (ends_ethereum || after.least_base_fee() > before.least_base_fee())
    }

    /// If a rule change raises fees or disables Ethereum transactions, returns a warning that states which
    /// account may submit it. That account must also be able to pay for reverting the change; see
    /// [`Amended::demand_way_back`].
    fn submitter_warning(&self) -> Option<String> {
        let before = &self.before.settings;
        let after = &self.after.settings;
        let account = if after.ethereum_transactions { "an account" } else { "a native account" };
        let needed = format_syn(fee_for_largest_change(before) + fee_for_largest_change(after));
        self.raises_fees_or_disables_ethereum().then(|| {
            format!(
                "only {account} with {needed} SYN may submit this change, so that the fee to revert it \
                 can be paid"
            )
        })
    }

    /// Checks that `payer` could still pay for a transaction that reverts this rule change. Without this
    /// check, raising fees or disabling Ethereum transactions could leave no account able to change the rules
    /// again.
    pub(in crate::committee) fn demand_way_back(
        &self,
        current: &CurrentCommittee,
        payer: &Signer,
    ) -> Outcome<()> {
        let before = &self.before.settings;
        let after = &self.after.settings;
        let refused = |problem: String, hint: &str| {
            let message = format!("{problem}, so there may be no account that can pay to revert this change");
            Err(Failure::new(Exit::Refused, codes::NO_WAY_BACK, message).hint(hint))
        };
        if !self.raises_fees_or_disables_ethereum() {
            return Ok(());
        }
        if !after.ethereum_transactions && payer.signs_as_ethereum() {
            let problem = "the paying account signs Ethereum transactions, which the network would reject";
            return refused(problem.to_owned(), "pay --from a native account");
        }
        let needed = fee_for_largest_change(before) + fee_for_largest_change(after);
        let balance = current.session.node.account(payer.account().address)?.balance;
        if balance < needed {
            let problem = format!(
                "the paying account has {} SYN, and needs {} at the new fees",
                format_syn(balance),
                format_syn(needed)
            );
            return refused(problem, "pay --from an account with a higher balance");
        }
        Ok(())
    }
}

fn join_names(members: &[&ReadyMemberView]) -> String {
    members.iter().map(|member| escape_line(&member.name)).collect::<Vec<_>>().join(", ")
}

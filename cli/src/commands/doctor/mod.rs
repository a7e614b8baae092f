//! `synod doctor`: says in one sentence what is wrong with a node or its network, and which command helps.
//!
//! The checks run in this order: does a node answer, is its clock right, has its disk room, is it catching up, is it
//! ready, do blocks arrive, and if not, why.
//!
//! - [`roll`]: asks all nodes that this machine knows, and compares their answers.
//! - [`folders`]: what the folders of the local network's nodes tell.
//! - [`mined`]: under proof of work.
//! - [`committee`]: under a committee.

mod committee;
mod folders;
mod mined;
mod roll;

use std::collections::BTreeMap;
use std::fmt;
use std::time::{SystemTime, UNIX_EPOCH};

use clap::Args;
use serde::Serialize;
use synod_api::diagnosis::{Answer, Witness, of_network, of_wall_clock};
use synod_api::types::{Concern, StatusView};

use crate::client::locate::endpoints;
use crate::context::{Answering, Context, has_committee};
use crate::failure::{Exit, Failure, Outcome};
use crate::output::shown;
use crate::reach;
use crate::wallet::network::{Network, Pin};

/// Say in one sentence what is wrong with the node or its network, and what to do
///
/// With several nodes in --rpc, and on a local test network, it compares what they say. So it tells a node that is down
/// from a network that is cut.
///
/// Exit code 0 means that payments go through; 1, that they do not, or that this node has a problem; 4, that no node
/// answers.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod doctor\n  synod doctor --rpc http://10.0.0.1:8545,http://10.0.0.2:8545"
)]
pub(crate) struct Doctor {}

/// The result for a healthy network.
#[derive(Debug, PartialEq, Serialize)]
struct Healthy {
    healthy: bool,
    sentence: String,
    /// Problems that do not stop payments.
    warnings: Vec<String>,
    /// The lowest block that one of the asked nodes has.
    history_from: u64,
    /// Whether anybody has reached the node from outside.
    #[serde(skip_serializing_if = "Option::is_none")]
    reach: Option<String>,
}

impl Healthy {
    fn new(sentence: String) -> Self {
        Self { healthy: true, sentence, warnings: Vec::new(), history_from: 1, reach: None }
    }
}

impl Doctor {
    /// Examines the node.
    ///
    /// # Errors
    /// The diagnosis, with what to do as its hint.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        let answering = context.answering().map_err(|failure| {
            let is_local = context.named_nodes().is_ok_and(|named| named.is_empty());
            folders::fork(context, |_| is_local).map_or(failure, |fork| ill_of(&fork))
        })?;
        let status = &answering.status;
        let mut warnings: Vec<String> = other_network(context, &answering).into_iter().collect();
        warnings.extend(exposures(context)?);
        warnings.extend(reach::warning(status).map(str::to_owned));
        let reach = reach::sentence(status);
        let names = members(&answering);
        let witnesses = roll::call(context, &answering, &names, &mut warnings)?;
        let now = now();
        let mut found = of_network(&witnesses, &names, now);
        let is_down =
            |name: &str| witnesses.iter().any(|one| one.name == name && matches!(one.answer, Answer::Nobody));
        let fork =
            found.iter().find(|one| one.code == "fork").cloned().or_else(|| folders::fork(context, is_down));
        if fork.is_some() {
            // It is no help to start a member that has stopped for the fork.
            found.retain(|one| one.code != "node_down");
        }
        let is_refused =
            status.links.iter().any(|link| link.refuses) && status.links.iter().all(|link| !link.connected);
        let shut_out = found
            .iter()
            .find(|one| is_refused && one.code == "not_listed" && one.hint.ends_with(&status.peer_id));
        let illness = fork.or_else(|| shut_out.cloned()).or_else(|| illness(&witnesses, status, now));
        let others = found.iter().filter(|one| Some(*one) != illness.as_ref());
        warnings.extend(others.map(|one| format!("{}; {}", one.sentence, one.hint)));
        let history_from = history_from(&witnesses, status);
        warnings.extend((history_from > 1).then(|| {
format!(
"the asked nodes have the history from block {history_from} on; other nodes may have earlier blocks, and so \
may the folder history/ of a node that jumped to a snapshot"
)
}));
        let examined = match &illness {
            Some(illness) => Err(ill_of(illness)),
            None if has_committee(status) => {
                warnings.extend(status.isolation().map(|isolation| isolation.sentence));
                committee::examine(context, &answering, &witnesses, &found, &mut warnings)
            }
            None => {
                warnings.extend(mined::reorganisation(status));
                warnings.extend(mined::undone_payments(&answering));
                let spacing = u64::from(answering.genesis()?.pow.spacing_seconds);
                mined::gets_blocks(status, crate::reach::lowest_peer(&answering.node))
                    .and_then(|()| mined::examine(status, now, spacing, mined::recent_gap(&answering)))
            }
        };
        match examined {
            Ok(healthy) => {
                context.output.result(&Healthy { warnings, history_from, reach, ..healthy });
                Ok(())
            }
            Err(illness) => {
                warnings.iter().for_each(|warning| context.output.warning(shown(warning)));
                reach.iter().for_each(|reach| context.output.note(reach));
                Err(illness)
            }
        }
    }
}

/// The lowest block that one of the nodes has.
fn history_from(witnesses: &[Witness], status: &StatusView) -> u64 {
    let bases = witnesses.iter().filter_map(|witness| match &witness.answer {
        Answer::Status(answer) => Some(answer.base_height),
        _ => None,
    });
    bases.fold(status.base_height, Ord::min).0 + 1
}

/// This machine's clock, in seconds since 1970.
fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

/// The names of the committee's members, by peer id. A node that does not know them yet is examined without.
fn members(answering: &Answering) -> BTreeMap<String, String> {
    let view = has_committee(&answering.status).then(|| answering.node.validators().ok()).flatten();
    let members = view.into_iter().flat_map(|view| view.members);
    members.filter_map(|member| Some((member.peer_id?, member.name))).collect()
}

/// A warning if the node belongs to another network than the wallet. The node can still be examined.
fn other_network(context: &Context, answering: &Answering) -> Option<String> {
    let pinned = Pin::new(&context.wallet().ok()?).read().ok().flatten();
    let network = Network::from(&answering.status);
    if pinned.as_ref() == Some(&network) {
        return None;
    }
    if let Some(stranger) = answering.stranger() {
        return Some(format!("{stranger}; {}", stranger.next_step().unwrap_or_default()));
    }
    let pinned = pinned?;
    // After a reset of this home's own test network the wallet follows by itself.
    let own = endpoints(&context.home().ok()?).ok()?;
    let is_own = own.is_some_and(|own| own.genesis_hash == network.genesis_hash.to_string());
    let follows = is_own && pinned.testnet && network.testnet;
    (!follows).then(|| {
        format!(
            "this node belongs to {}, but the wallet signs for {}; to switch the wallet: `synod wallet network --accept {}`",
            network.title(),
            pinned.title(),
            network.genesis_hash
        )
    })
}

/// Warnings about key files of this home that other users can read.
fn exposures(context: &Context) -> Outcome<Vec<String>> {
    let keystore = context.keystore()?;
    Ok(keystore.names()?.iter().filter_map(|name| keystore.exposure(name)).collect())
}

/// The problem of the asked node's own machine, if it has one: a full disk, or a wrong clock. With a wrong clock, a node
/// accepts blocks late, or makes blocks that others refuse.
fn illness(witnesses: &[Witness], status: &StatusView, now: u64) -> Option<Concern> {
    let mut answers = witnesses.iter().filter_map(|witness| match &witness.answer {
        Answer::Status(answer) => Some(&**answer),
        _ => None,
    });
    let latest = answers.find(|answer| answer.peer_id == status.peer_id).unwrap_or(status);
    let reported = |code| latest.concerns.iter().find(|concern| concern.code == code).cloned();
    reported("disk_full").or_else(|| reported("clock")).or_else(|| of_wall_clock(latest, now))
}

fn behind_or_not_ready(status: &StatusView) -> Outcome<()> {
    if let Some(sync) = &status.syncing {
        let current = sync.current_height;
        let target = sync.target_height;
        let wait = "wait; `synod chain status` shows its progress";
        return Err(ill(
            "syncing",
            format!(
                "the node is catching up, at block {current} of {target}, and waits for {}",
                sync.waiting_for
            ),
        )
        .hint(match has_committee(status) {
            true => wait.to_owned(),
            false => format!("{wait}. If there is none, {}", crate::reach::ASK_FOR_BLOCKS),
        }));
    }
    // Problems of its committee are reported separately.
    if !status.ready && !status.concerns.iter().any(|concern| concern.stops) {
        let reason = status.reason.as_deref().unwrap_or("it has just started");
        return Err(ill("not_ready", format!("the node is not ready: {reason}")).hint("its log says more"));
    }
    Ok(())
}

fn ill_of(concern: &Concern) -> Failure {
    Failure::new(Exit::Failed, concern.code.clone(), shown(&concern.sentence)).hint(shown(&concern.hint))
}

fn ill(code: &'static str, sentence: String) -> Failure {
    Failure::failed(code, shown(&sentence))
}

impl fmt::Display for Healthy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "✓ {}", shown(&self.sentence))?;
        self.reach.iter().try_for_each(|reach| write!(formatter, "\n  {reach}"))?;
        self.warnings.iter().try_for_each(|warning| write!(formatter, "\n! {}", shown(warning)))
    }
}

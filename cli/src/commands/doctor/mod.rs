//! `synod doctor` diagnoses a node and its network, and suggests a command that fixes the problem.
//!
//! The doctor first checks that a node responds, and then its disk space and clock. It next checks whether
//! the node is catching up, whether it is ready, and whether blocks arrive. If no blocks arrive, it
//! determines why.
//!
//! - [`survey`] queries all known nodes and compares their responses.
//! - [`final_blocks`] checks that those nodes hold the same final blocks.
//! - [`data_directories`] reads evidence from the data directories of the local network.
//! - [`mined`] has the checks for proof-of-work networks.
//! - [`committee`] has the checks for committee networks.

mod cache;
mod catalogue;
mod committee;
mod data_directories;
mod final_blocks;
mod mined;
mod rules;
mod survey;

use std::collections::BTreeMap;
use std::fmt;
use std::time::{SystemTime, UNIX_EPOCH};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::diagnosis::{Answer, HASH_SPLIT, Witness, not_listed, of_network, of_wall_clock};
use synod_api::types::{Concern, StatusView};
use synod_client::failure::{Exit, Failure, Outcome};

use self::final_blocks::FinalBlocks;
use self::survey::Survey;
use crate::context::{Context, RespondingNode, has_committee};
use crate::node_flags::with_node_flags;
use crate::notices::insert_local_data_directory;
use crate::output::escape_line;
use crate::reachability;

/// Diagnose problems with a node or its network, and suggest a fix
///
/// On the local test network, or with several nodes in --rpc, compares the status of all nodes. This
/// distinguishes a stopped node from a network partition.
///
/// Exit code 0 means that the network can process payments. Exit code 1 means that it cannot, or that the
/// queried node has a problem. Exit code 4 means that no node responds.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod doctor\n  synod doctor --rpc http://10.0.0.1:8545,http://10.0.0.2:8545"
)]
pub(crate) struct Doctor {}

/// The output of `synod doctor` for a healthy network.
#[derive(Debug, PartialEq, Serialize)]
struct HealthyReport {
    healthy: bool,
    sentence: String,
    /// Problems that do not prevent the network from processing payments.
    warnings: Vec<String>,
    /// The height of the oldest block that any queried node still stores.
    history_from: u64,
    /// A sentence that says whether the node has received inbound peer connections, and from where.
    #[serde(skip_serializing_if = "Option::is_none")]
    reach: Option<String>,
}

impl HealthyReport {
    fn new(sentence: String) -> Self {
        Self { healthy: true, sentence, warnings: Vec::new(), history_from: 1, reach: None }
    }
}

impl Doctor {
    /// Diagnoses the node and its network, and prints the result.
    ///
    /// # Errors
    /// Fails if a problem is found. The error is the diagnosis, and its hint is the suggested fix.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        // If no local node responds, the nodes may have stopped on a fork, which their data directories
        // record.
        let mut answering = context.responding_node().map_err(|failure| {
            let is_local = context.nodes_from_rpc_option().is_ok_and(|named| named.is_empty());
            data_directories::find_fork_that_stopped_a_node(context, |_| is_local)
                .map_or(failure, |fork| concern_failure(&fork))
        })?;
        insert_local_data_directory(&mut answering.status, &answering.node);
        let status = &answering.status;
        let mut warnings: Vec<String> = context.other_network_warning(&answering).into_iter().collect();
        warnings.extend(key_file_warnings(context)?);
        warnings.extend(reachability::connectivity_warning(status).map(str::to_owned));
        warnings.extend(status.reach.as_ref().and_then(reachability::lost_port_warning));
        let reach = reachability::describe_reachability(status);
        let names = member_names_by_peer_id(&answering);
        let Survey { witnesses, responding, rejecting } =
            survey::query_all(context, &answering, &names, &mut warnings)?;
        let final_blocks = final_blocks::compare(&responding, &rejecting);
        warnings.extend(catalogue::warnings(context, &answering, &witnesses));
        warnings.extend(cache::warnings(&witnesses));
        warnings.extend(rules::warnings(&answering));
        let now = now_seconds();
        let mut network_concerns = of_network(&witnesses, &names, now);
        let is_down = |name: &str| {
            witnesses.iter().any(|witness| witness.name == name && matches!(witness.answer, Answer::Nobody))
        };
        let reported_fork = network_concerns.iter().find(|concern| concern.code == codes::FORK);
        let fork = match (reported_fork, &final_blocks) {
            (Some(fork), _) | (None, FinalBlocks::Differ(fork)) => Some(fork.clone()),
            (None, _) => data_directories::find_fork_that_stopped_a_node(context, is_down),
        };
        if fork.is_some() {
            // Do not advise restarting a member that stopped because of the fork.
            network_concerns.retain(|concern| concern.code != codes::NODE_DOWN);
        }
        // Being absent from a closed network's allowlist is fatal only if the node has no connection at all.
        let is_connected = status.links.iter().any(|link| link.connected);
        let own_refusal = not_listed(status);
        let allowlist_rejection =
            network_concerns.iter().find(|concern| !is_connected && Some(*concern) == own_refusal.as_ref());
        let latest = latest_status(&witnesses, status);
        let hash_split =
            network_concerns.iter().chain(&status.concerns).find(|concern| concern.code == HASH_SPLIT);
        // The most serious problem comes first. The first one that was found becomes the diagnosis.
        let ranked_problems = [
            fork,
            hash_split.cloned(),
            allowlist_rejection.cloned(),
            stopping_concern(latest, codes::STALLED),
            stopping_concern(latest, codes::DISK_FULL),
            stopping_concern(latest, codes::JOURNAL_COPIED),
            of_wall_clock(latest, now),
        ];
        let diagnosis = ranked_problems.into_iter().flatten().next();
        let others = network_concerns.iter().filter(|concern| Some(*concern) != diagnosis.as_ref());
        warnings.extend(others.map(|concern| format!("{}; {}", concern.sentence, concern.hint)));
        let history_from = oldest_stored_height(&witnesses, status);
        if history_from > 1 {
            warnings.push(format!(
                "the queried nodes have the history from block {history_from} on; earlier blocks may be on other \
                 nodes, or in the history/ directory of a node that skipped ahead to a snapshot"
            ));
        }
        if !has_committee(status) {
            // The comparison of the nodes has already copied some of these warnings.
            let own: Vec<_> = mined::warnings(status).filter(|warning| !warnings.contains(warning)).collect();
            warnings.extend(own);
        }
        let examined = match &diagnosis {
            Some(concern) => Err(concern_failure(concern)),
            None if has_committee(status) => {
                warnings.extend(status.isolation().map(|isolation| isolation.sentence));
                committee::check_health(context, &answering, &witnesses, &network_concerns, &mut warnings)
            }
            None => {
                warnings.extend(mined::reorganisation_warning(status));
                warnings.extend(mined::dropped_payment_warnings(&answering));
                let spacing = spacing_seconds(&answering)?;
                mined::check_not_left_behind(status, crate::reachability::lowest_peer_height(&answering.node))
                    .and_then(|()| {
                        mined::check_health(status, now, spacing, mined::recent_block_interval(&answering))
                    })
            }
        };
        // A fork could hide behind a node that was not compared.
        let examined = match &final_blocks {
            FinalBlocks::Unknown(concern) if examined.is_ok() => Err(concern_failure(concern)),
            _ => examined,
        };
        match examined {
            Ok(healthy) => {
                let warnings = warnings.iter().map(|warning| with_node_flags(warning)).collect();
                context.output.result(&HealthyReport { warnings, history_from, reach, ..healthy });
                Ok(())
            }
            Err(failure) => {
                let failure_text = failure.to_string();
                warnings.retain(|warning| !warning.starts_with(&failure_text));
                warnings.iter().for_each(|warning| context.output.warning(escape_line(warning)));
                reach.iter().for_each(|reach| context.output.note(reach));
                Err(failure)
            }
        }
    }
}

/// Returns the height of the oldest block that any queried node still stores.
fn oldest_stored_height(witnesses: &[Witness], status: &StatusView) -> u64 {
    let bases = witnesses.iter().filter_map(|witness| match &witness.answer {
        Answer::Status(answer) => Some(answer.base_height),
        _ => None,
    });
    bases.fold(status.base_height, Ord::min).0 + 1
}

/// Returns the intended time between mined blocks. The genesis can be large, so it is fetched only if the node's status
/// lacks that value.
fn spacing_seconds(answering: &RespondingNode) -> Outcome<u64> {
    match answering.status.facts.get("spacing_seconds").and_then(|seconds| seconds.parse().ok()) {
        Some(seconds) => Ok(seconds),
        None => Ok(answering.genesis()?.pow.spacing_seconds.into()),
    }
}

/// Returns the local time, in seconds since the Unix epoch.
fn now_seconds() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

/// Returns the committee members' names by peer id. The map is empty if the node does not know the committee
/// yet.
fn member_names_by_peer_id(answering: &RespondingNode) -> BTreeMap<String, String> {
    let view = has_committee(&answering.status).then(|| answering.node.validators().ok()).flatten();
    let members = view.into_iter().flat_map(|view| view.members);
    members.filter_map(|member| Some((member.peer_id?, member.name))).collect()
}

/// Returns a warning for each wallet key file that other users can read.
fn key_file_warnings(context: &Context) -> Outcome<Vec<String>> {
    let keystore = context.keystore()?;
    Ok(keystore.names()?.iter().filter_map(|name| keystore.permissions_warning(name)).collect())
}

/// Returns the queried node's status from the survey, which is newer than its first `status`.
fn latest_status<'a>(witnesses: &'a [Witness], status: &'a StatusView) -> &'a StatusView {
    let mut answers = witnesses.iter().filter_map(|witness| match &witness.answer {
        Answer::Status(answer) => Some(&**answer),
        _ => None,
    });
    answers.find(|answer| answer.peer_id == status.peer_id).unwrap_or(status)
}

/// Returns the problem with this code, if the node reports that the problem stops it.
fn stopping_concern(status: &StatusView, code: &str) -> Option<Concern> {
    status.concerns.iter().find(|concern| concern.code == code && concern.stops).cloned()
}

fn check_synced_and_ready(status: &StatusView) -> Outcome<()> {
    if let Some(sync) = &status.syncing {
        let current = sync.current_height;
        let target = sync.target_height;
        let wait = "wait; `synod chain status` shows its progress";
        return Err(diagnosis_failure(
            codes::SYNCING,
            format!(
                "the node is catching up, at block {current} of {target}, and is waiting for {}",
                sync.waiting_for
            ),
        )
        .hint(if has_committee(status) {
            format!(
                "{wait}. If it makes no progress, check its peers, and the MTU of its link (`ping -M do -s 1472 HOST`)"
            )
        } else {
            format!("{wait}. If it makes no progress, {}", crate::reachability::ASK_FOR_BLOCKS)
        }));
    }
    // Problems that stop the committee are diagnosed separately.
    if !status.ready && !status.concerns.iter().any(|concern| concern.stops) {
        let reason = status.reason.as_deref().unwrap_or("it has just started");
        return Err(diagnosis_failure(codes::NOT_READY, format!("the node is not ready: {reason}"))
            .hint("see the node's log for details"));
    }
    Ok(())
}

fn concern_failure(concern: &Concern) -> Failure {
    Failure::new(Exit::Failed, concern.code.clone(), escape_line(&concern.sentence))
        .hint(escape_line(&concern.hint))
}

fn diagnosis_failure(code: &'static str, sentence: String) -> Failure {
    Failure::failed(code, escape_line(&sentence))
}

impl fmt::Display for HealthyReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "✓ {}", escape_line(&self.sentence))?;
        self.reach.iter().try_for_each(|reach| write!(formatter, "\n  {reach}"))?;
        self.warnings.iter().try_for_each(|warning| write!(formatter, "\n! {}", escape_line(warning)))
    }
}

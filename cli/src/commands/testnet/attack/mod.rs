//! `synod testnet attack`: makes a member of the local test network Byzantine, and shows that the honest
//! members continue.
//!
//! - [`guard`] decides whether an attack is allowed.
//! - [`witness`] collects what the honest members observe.
//! - [`payments`] checks that payments still become final.
//! - [`drill`] demonstrates every kind of attack.
//! - [`split`] demonstrates a fork caused by too many Byzantine members.

mod drill;
mod guard;
mod payments;
mod split;
mod witness;

use std::fmt;
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_node::driver::has_lied;
use synod_node::test_network::attack::Attack;
use synod_testnet::folder::Endpoint;
use synod_testnet::network::Testnet;

use self::witness::{Observations, Witness};
use super::leader::find_node;
use super::nodes::client;
use super::to_failure;
use crate::choice::attack_parser;
use crate::client::interrupt;
use crate::context::Context;

/// The default duration of each attack with `--all`.
const EACH: Duration = Duration::from_secs(5);

/// Make a member of the test network Byzantine
///
/// The node restarts and really misbehaves, and the honest members must continue despite it. The attack lasts
/// until you stop the node, or for the time given by --for. Afterwards, the node follows the chain without
/// voting, because its earlier votes cannot be trusted. `synod validator rejoin` lets it vote again. Attacks
/// work only between nodes of a local test network.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet attack 3 equivocate\n  synod testnet attack 3 silent --for 60s\n  synod testnet attack --all\n  synod testnet attack --split --force"
)]
pub(crate) struct AttackCommand {
    /// Node to make Byzantine: a name such as node3, a number, or `leader`
    #[arg(required_unless_present_any = ["all", "split"], conflicts_with_all = ["all", "split"])]
    node: Option<String>,
    /// Kind of attack
    #[arg(required_unless_present_any = ["all", "split"], value_parser = attack_parser())]
    kind: Option<Attack>,
    /// Duration of the attack, such as 60s or 5m [default: until you stop the node; with --all, 5s for each
    /// kind]
    #[arg(long = "for", value_name = "TIME", value_parser = crate::duration::parse_positive)]
    length: Option<Duration>,
    /// Run every kind of attack in turn: the leader misbehaves while payments continue, and then rejoins
    #[arg(long)]
    all: bool,
    /// With --all, run only these kinds of attack, separated by commas
    #[arg(long, value_name = "KINDS", requires = "all", value_delimiter = ',', value_parser = attack_parser())]
    only: Vec<Attack>,
    /// Use more Byzantine members than the committee tolerates, so that two blocks become final at one height
    #[arg(long, conflicts_with_all = ["all", "length"])]
    split: bool,
    /// Attack even if the committee cannot tolerate it; the members may disagree permanently
    #[arg(long)]
    force: bool,
}

impl AttackCommand {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        interrupt::start_catching_signals();
        if self.split {
            return split::run(testnet, context, self.force);
        }
        let Some((node, kind)) = self.node.as_ref().zip(self.kind) else {
            let kinds = if self.only.is_empty() { Attack::ALL.to_vec() } else { self.only };
            return drill::run(testnet, context, &kinds, self.length.unwrap_or(EACH), self.force);
        };
        let liar = find_node(node, testnet, context)?;
        guard::check_attack_allowed(testnet, &liar, self.force)?;
        let witness = Witness::new(testnet, &liar)?;
        let progress = context.output.progress(format!("restarting {}", liar.name));
        begin_attack(testnet, &liar, kind)?;
        let mut lied = AttackReport {
            node: liar.name.clone(),
            kind: kind.name(),
            does: kind.does(),
            seen: None,
            no_chance: None,
        };
        if let Some(length) = self.length {
            progress.set_message(format!("{} {}", liar.name, kind.does()));
            // Ctrl-C only ends the attack early. The node is still restored and the result printed.
            let _ = client(&liar)?.pause(length);
            lied.seen = Some(witness.observations());
            lied.no_chance = lied.seen.as_ref().and_then(|seen| seen.reason_for_no_opportunity(kind));
            end_attack(testnet, &liar)?;
        }
        drop(progress);
        context.output.result(&lied);
        Ok(())
    }
}

/// Warns about each validator that lost its right to vote by running an earlier `synod testnet attack`, and
/// has not rejoined.
pub(super) fn warn_of_former_attackers(testnet: &Testnet, context: &Context) {
    let nodes = testnet.endpoints().map_or_default(|endpoints| endpoints.nodes);
    for Endpoint { name, .. } in nodes.iter().filter(|node| has_lied(&node.folder)) {
        context.output.warning(format_args!(
            "{name} was made Byzantine (`synod testnet attack`), so it follows without a vote; \
             restore its vote with `synod validator rejoin {name}`"
        ));
    }
}

/// Restarts a node so that it runs the attack `kind`. An attacker must be a voting validator; otherwise this
/// function restarts the node in honest mode and returns an error.
fn begin_attack(testnet: &Testnet, liar: &Endpoint, kind: Attack) -> Outcome<()> {
    testnet.attack(&liar.name, kind).map_err(to_failure)?;
    let votes = client(liar)?.status().map(|status| is_voting(&status.facts));
    match votes {
        Ok(true) => Ok(()),
        Ok(false) => {
            end_attack(testnet, liar)?;
            let message = format!("{} has no vote, so it cannot attack", liar.name);
            Err(Failure::new(Exit::Refused, codes::NO_VOTE, message)
                .hint(format!("restore its vote with `synod validator rejoin {}`", liar.name)))
        }
        Err(error) => {
            end_attack(testnet, liar)?;
            Err(Failure::from(error))
        }
    }
}

fn is_voting(facts: &std::collections::BTreeMap<String, String>) -> bool {
    facts.get("votes").is_some_and(|votes| votes == "true")
}

/// Restarts the Byzantine member as an honest node, which follows the chain without voting.
fn end_attack(testnet: &Testnet, liar: &Endpoint) -> Outcome<()> {
    testnet.stop(&liar.name, false).map_err(to_failure)?;
    testnet.start(&liar.name).map_err(to_failure)?;
    Ok(())
}

/// The report on one node's attack, which is either still running or finished.
#[derive(Serialize)]
struct AttackReport {
    node: String,
    kind: &'static str,
    does: &'static str,
    /// The honest members' observations, available once the attack has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    seen: Option<Observations>,
    /// Why the attacking node could not carry out its attack, for example because it was not the leader.
    /// `None` if it may have had an opportunity.
    #[serde(skip_serializing_if = "Option::is_none")]
    no_chance: Option<&'static str>,
}

impl fmt::Display for AttackReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, does, seen, .. } = self;
        let Some(seen) = seen else {
            writeln!(formatter, "{node} is now Byzantine: it {does}")?;
            writeln!(
                formatter,
                "  it needs     payments to attack: synod wallet send --from dev0 --to dev1 1"
            )?;
            writeln!(formatter, "  see it       synod chain evidence; synod chain status")?;
            writeln!(formatter, "  end it       synod testnet stop {node} && synod testnet start {node}")?;
            return write!(
                formatter,
                "  its vote     is void from now on; afterwards: synod validator rejoin {node}"
            );
        };
        if let Some(reason) = self.no_chance {
            writeln!(formatter, "{node} had no chance to attack: {reason}")?;
            let command = format!("synod testnet attack --all --only {}", self.kind);
            writeln!(
                formatter,
                "  see it       after it has rejoined, with payments and as the leader: {command}"
            )?;
        } else {
            writeln!(formatter, "{node} ran the attack: it {does}")?;
            writeln!(formatter, "  the others   {seen}")?;
        }
        write!(formatter, "  its vote     is void: it follows until `synod validator rejoin {node}`")
    }
}

//! `synod testnet attack`: makes a member of the local network lie, and shows that the others go on.
//!
//! - [`guard`]: when an attack is refused.
//! - [`witness`]: what the others see of it. [`payments`]: whether payments still become final.
//! - [`drill`]: the demonstration of all kinds. [`split`]: the one with too many liars.

mod drill;
mod guard;
mod payments;
mod split;
mod witness;

use std::fmt;
use std::time::Duration;

use clap::Args;
use clap::builder::PossibleValue;
use serde::Serialize;
use synod_node::attack::Attack;
use synod_node::driver::has_lied;
use synod_testnet::folder::Endpoint;
use synod_testnet::network::Testnet;

use self::witness::{Seen, Witness};
use super::failure;
use super::nodes::client;
use crate::choice::{Choice, one_of};
use crate::client::{CallError, Settle, interrupt};
use crate::context::Context;
use crate::failure::{Exit, Failure, Outcome};

/// How long each kind lasts with `--all`.
const EACH: Duration = Duration::from_secs(5);

/// Make a member lie to the others
///
/// The node restarts as a member that really lies, and the others must go on without it. It lies until you stop it, or
/// for the time that --for gives. Afterwards it follows the chain without a vote, because nobody can trust its old votes:
/// `synod validator rejoin` gives it new ones. Only nodes of a local test network can lie, and only to each other.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet attack 3 equivocate\n  synod testnet attack 3 silent --for 60s\n  synod testnet attack --all\n  synod testnet attack --split --force"
)]
pub(crate) struct AttackCommand {
    /// The node that lies: node3, or just 3
    #[arg(required_unless_present_any = ["all", "split"], conflicts_with_all = ["all", "split"])]
    node: Option<String>,
    /// How it lies
    #[arg(required_unless_present_any = ["all", "split"], value_parser = kinds())]
    kind: Option<Attack>,
    /// How long it lies, such as 60s or 5m [default: until you stop it; with --all, 5s for each kind]
    #[arg(long = "for", value_name = "TIME", value_parser = crate::duration::positive)]
    length: Option<Duration>,
    /// Show all kinds, one after another: the leader lies, payments go on, and it rejoins
    #[arg(long)]
    all: bool,
    /// With --all: only these kinds, separated by commas
    #[arg(long, value_name = "KINDS", requires = "all", value_delimiter = ',', value_parser = kinds())]
    only: Vec<Attack>,
    /// Show more liars than the committee tolerates: two blocks become final in one place
    #[arg(long, conflicts_with_all = ["all", "length"])]
    split: bool,
    /// Lie even if the committee does not tolerate it: the members may disagree for good
    #[arg(long)]
    force: bool,
}

/// Reads the name of an attack. The help shows what each one does.
pub(crate) fn kinds() -> Choice<Attack> {
    one_of(Attack::ALL, |attack| PossibleValue::new(attack.name()).help(attack.does()))
}

impl AttackCommand {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        interrupt::arm();
        if self.split {
            return split::run(testnet, context, self.force);
        }
        let Some((node, kind)) = self.node.as_ref().zip(self.kind) else {
            let kinds = if self.only.is_empty() { Attack::ALL.to_vec() } else { self.only };
            return drill::run(testnet, context, &kinds, self.length.unwrap_or(EACH), self.force);
        };
        let liar = testnet.find(node).map_err(failure)?;
        guard::check(testnet, &liar, self.force)?;
        let witness = Witness::new(testnet, &liar)?;
        let progress = context.output.progress(format!("restarting {}", liar.name));
        begin(testnet, &liar, kind)?;
        let mut lied = Lied {
            node: liar.name.clone(),
            kind: kind.name(),
            does: kind.does(),
            seen: None,
            no_chance: None,
        };
        if let Some(length) = self.length {
            progress.say(format!("{} {}", liar.name, kind.does()));
            // After Ctrl-C the attack ends early, and its result is the same.
            let _ = client(&liar)?.pause(length);
            lied.seen = Some(witness.seen());
            lied.no_chance = lied.seen.as_ref().and_then(|seen| seen.no_chance(kind));
            end(testnet, &liar)?;
        }
        drop(progress);
        context.output.result(&lied);
        Ok(())
    }
}

/// Names the members that run without a vote, because they have lied.
pub(super) fn remind(testnet: &Testnet, context: &Context) {
    let nodes = testnet.endpoints().map(|endpoints| endpoints.nodes).unwrap_or_default();
    for Endpoint { name, .. } in nodes.iter().filter(|node| has_lied(&node.folder)) {
        context.output.warning(format_args!(
            "{name} was made to lie (`synod testnet attack`), so it follows without a vote; give it a new one \
             with `synod validator rejoin {name}`"
        ));
    }
}

/// Restarts a node as a member that lies. A node without a vote has nothing to lie with, so it restarts as it was.
fn begin(testnet: &Testnet, liar: &Endpoint, kind: Attack) -> Outcome<()> {
    testnet.attack(&liar.name, kind).map_err(failure)?;
    let votes = client(liar)?.status().map(|status| is_voting(&status.facts));
    match votes {
        Ok(true) => Ok(()),
        Ok(false) => {
            end(testnet, liar)?;
            let message = format!("{} has no vote, so it cannot lie", liar.name);
            Err(Failure::new(Exit::Refused, "no_vote", message)
                .hint(format!("give it a vote with `synod validator rejoin {}`", liar.name)))
        }
        Err(error) => {
            end(testnet, liar)?;
            Err::<(), CallError>(error).settle()
        }
    }
}

fn is_voting(facts: &std::collections::BTreeMap<String, String>) -> bool {
    facts.get("votes").is_some_and(|votes| votes == "true")
}

/// Restarts the node as an honest one. It follows without a vote.
fn end(testnet: &Testnet, liar: &Endpoint) -> Outcome<()> {
    testnet.stop(&liar.name, false).map_err(failure)?;
    testnet.start(&liar.name).map_err(failure)?;
    Ok(())
}

/// The result for one node: it lies now, or it has lied.
#[derive(Serialize)]
struct Lied {
    node: String,
    kind: &'static str,
    does: &'static str,
    /// The others' findings, once it is over.
    #[serde(skip_serializing_if = "Option::is_none")]
    seen: Option<Seen>,
    /// Why it had no chance to lie.
    #[serde(skip_serializing_if = "Option::is_none")]
    no_chance: Option<&'static str>,
}

impl fmt::Display for Lied {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, does, seen, .. } = self;
        let Some(seen) = seen else {
            writeln!(formatter, "{node} lies from now on: it {does}")?;
            writeln!(
                formatter,
                "  it needs     payments to lie about: synod wallet send --from dev0 --to dev1 1"
            )?;
            writeln!(formatter, "  see it       synod chain evidence; synod chain status")?;
            writeln!(formatter, "  end it       synod testnet stop {node} && synod testnet start {node}")?;
            return write!(
                formatter,
                "  its vote     is void from now on; afterwards: synod validator rejoin {node}"
            );
        };
        if let Some(reason) = self.no_chance {
            writeln!(formatter, "{node} had no chance to lie: {reason}")?;
            let command = format!("synod testnet attack --all --only {}", self.kind);
            writeln!(
                formatter,
                "  see it       after it has rejoined, with payments and as the leader: {command}"
            )?;
        } else {
            writeln!(formatter, "{node} has lied: it {does}")?;
            writeln!(formatter, "  the others   {seen}")?;
        }
        write!(formatter, "  its vote     is void: it follows until `synod validator rejoin {node}`")
    }
}

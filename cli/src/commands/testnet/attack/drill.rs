//! `synod testnet attack --all`: makes the leader run each kind of attack in turn, while payments continue.
//!
//! After each attack, the Byzantine member rejoins the committee. This begins a new epoch, in which all
//! members vote again.

use std::fmt;
use std::time::{Duration, Instant};

use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_node::test_network::attack::Attack;
use synod_testnet::folder::Endpoint;
use synod_testnet::network::Testnet;
use synod_testnet::soak::leads;
use synod_types::test_accounts::DEV_ACCOUNTS;

use super::payments::{Paid, send_payments_for};
use super::witness::{Observations, Witness};
use super::{begin_attack, client, end_attack, guard, is_voting, to_failure};
use crate::context::Context;
use crate::output::count;

/// The timeout for a node to catch up, or to resume voting.
const TIMEOUT: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(20);

/// Runs each attack in `kinds` for the duration `length`, and prints the results.
///
/// # Errors
/// Fails if a node fails, if the user presses Ctrl-C, or if a payment is lost.
pub(super) fn run(
    testnet: &Testnet,
    context: &Context,
    kinds: &[Attack],
    length: Duration,
    force: bool,
) -> Outcome<()> {
    let progress = context.output.progress("looking for the leader");
    let mut shown = DrillReport { drills: Vec::new() };
    for kind in kinds {
        let liar = current_leader(testnet)?;
        guard::check_attack_allowed(testnet, &liar, force)?;
        progress.set_message(format!("{kind}: {} {}", liar.name, kind.does()));
        let drill = run_attack(testnet, &liar, *kind, length);
        // Restore the node even if the attack failed, so that no Byzantine member is left running.
        let restored = restore_honest_member(testnet, &liar);
        let drill = drill?;
        restored?;
        if !context.output.is_json() {
            progress.suspend(|| context.output.text(&format!("{drill}\n")));
        }
        shown.drills.push(drill);
    }
    drop(progress);
    context.output.result(&shown);
    let lost: u64 = shown.drills.iter().map(|drill| drill.paid.lost).sum();
    if lost > 0 {
        let message = format!("{} did not become final", count(lost, "payment"));
        return Err(Failure::new(Exit::Verification, codes::ATTACK, message));
    }
    Ok(())
}

fn current_leader(testnet: &Testnet) -> Outcome<Endpoint> {
    let nodes = testnet.endpoints().map_err(to_failure)?.nodes;
    let ask = |node: &Endpoint| {
        let client = client(node).ok()?;
        let (_, leader) = leads(&client.status().ok()?.facts)?;
        let members = client.validators().ok()?.members;
        members.into_iter().find(|member| u64::from(member.index) == leader).map(|member| member.name)
    };
    let name = nodes.iter().find_map(ask).ok_or_else(|| {
        Failure::failed(codes::NOT_RUNNING, "no node knows who leads")
            .hint("start the network with `synod testnet up`; proof of work has no leader")
    })?;
    testnet.find(&name).map_err(to_failure)
}

fn run_attack(testnet: &Testnet, liar: &Endpoint, kind: Attack, length: Duration) -> Outcome<Drill> {
    let nodes = testnet.endpoints().map_err(to_failure)?.nodes;
    let mut others: Vec<&Endpoint> = nodes.iter().filter(|node| node.name != liar.name).collect();
    let witness = Witness::new(testnet, liar)?;
    begin_attack(testnet, liar, kind)?;
    // False sync responses only matter to a node that lags, so one honest node is stopped during the attack.
    let absent = if kind == Attack::LyingSync { others.pop() } else { None };
    if let Some(absent) = absent {
        testnet.stop(&absent.name, false).map_err(to_failure)?;
    }
    let paid = send_payments_for(&others, liar, length);
    let caught_up_ms = absent.map(|absent| measure_catch_up_ms(testnet, absent, others[0])).transpose()?;
    Ok(Drill {
        kind: kind.name(),
        liar: liar.name.clone(),
        does: kind.does(),
        paid: paid?,
        caught_up_ms,
        seen: witness.observations(),
    })
}

/// Starts the node `absent`, and returns the milliseconds that it takes to catch up with `other`.
fn measure_catch_up_ms(testnet: &Testnet, absent: &Endpoint, other: &Endpoint) -> Outcome<u64> {
    let goal = client(other)?.status();
    let begun = Instant::now();
    testnet.start(&absent.name).map_err(to_failure)?;
    let goal = goal?.settled_height;
    wait_until(&format!("{} to catch up", absent.name), || {
        Ok(client(absent)?.status()?.settled_height >= goal)
    })?;
    Ok(begun.elapsed().as_millis() as u64)
}

/// Restarts the Byzantine member as an honest node, and has the committee readmit it.
fn restore_honest_member(testnet: &Testnet, liar: &Endpoint) -> Outcome<()> {
    end_attack(testnet, liar)?;
    // The payments do not use this account, so their nonces cannot conflict.
    let from = format!("dev{}", DEV_ACCOUNTS - 1);
    testnet.synod(&["validator", "rejoin", &liar.name, "--from", &from, "--json"]).map_err(to_failure)?;
    wait_until(&format!("{} to vote again", liar.name), || Ok(is_voting(&client(liar)?.status()?.facts)))
}

fn wait_until(what: &str, holds: impl Fn() -> Outcome<bool>) -> Outcome<()> {
    let begun = Instant::now();
    while !holds()? {
        if begun.elapsed() > TIMEOUT {
            return Err(Failure::failed(codes::TOO_SLOW, format!("waited {TIMEOUT:?} for {what}")));
        }
        std::thread::sleep(PAUSE);
    }
    Ok(())
}

/// The results of all attacks. The text form is only a summary, because each attack's result is printed as
/// soon as it ends.
#[derive(Serialize)]
struct DrillReport {
    drills: Vec<Drill>,
}

/// The result of one kind of attack.
#[derive(Serialize)]
struct Drill {
    kind: &'static str,
    liar: String,
    does: &'static str,
    #[serde(flatten)]
    paid: Paid,
    /// The time, in milliseconds, that an honest node needed to catch up after being stopped during the
    /// attack. `None` if the attack stopped no node.
    #[serde(skip_serializing_if = "Option::is_none")]
    caught_up_ms: Option<u64>,
    #[serde(flatten)]
    seen: Observations,
}

impl fmt::Display for DrillReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let payments: u64 = self.drills.iter().map(|drill| drill.paid.payments).sum();
        let slowest = self.drills.iter().map(|drill| drill.paid.longest_wait_ms).max().unwrap_or(0);
        write!(
            formatter,
            "{} became final under {}, the slowest after {slowest} ms; every member votes \
             again\n`synod testnet attack --split` shows what happens with too many Byzantine members",
            count(payments, "payment"),
            count(self.drills.len() as u64, "attack")
        )
    }
}

impl fmt::Display for Drill {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, liar, does, paid, caught_up_ms, seen } = self;
        writeln!(formatter, "{kind}: {liar} {does}")?;
        writeln!(formatter, "  the others   {seen}")?;
        if let Some(caught_up_ms) = caught_up_ms {
            writeln!(formatter, "  catching up  took {caught_up_ms} ms for a node that had been stopped")?;
        }
        let Paid { payments, longest_wait_ms, lost } = paid;
        write!(formatter, "  payments     {payments} became final, the slowest after {longest_wait_ms} ms")?;
        if *lost > 0 { write!(formatter, "; {lost} did not") } else { Ok(()) }
    }
}

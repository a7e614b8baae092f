//! `synod sim generals`: shows a run of the Byzantine generals algorithms, message by message.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_consensus_core::Random;
use synod_sim::choices::Choices;
use synod_sim::generals::{Army, COMMANDER, General, Message, Order, oral, signed};

use super::violation_failure;
use crate::context::Context;

/// The maximum number of messages that `synod sim generals` prints. Arguments that would lead to more
/// messages are rejected.
const MOST_MESSAGES: u64 = 10_000;

/// Show how the Byzantine generals agree despite traitors, message by message
///
/// The commander sends an order, and each lieutenant relays what he heard to the other lieutenants. With oral
/// messages, tolerating m traitors takes 3m + 1 generals. Signed messages tolerate any number of traitors.
/// The seed determines who the traitors are and what they send.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod sim generals --nodes 7 --traitors 2\n  synod sim generals --nodes 3 --traitors 1\n  synod sim generals --nodes 3 --traitors 1 --signed"
)]
pub(super) struct Generals {
    /// Number of generals, including the commander
    #[arg(long = "n", default_value_t = 4, value_name = "N", value_parser = clap::value_parser!(u8).range(2..=64))]
    generals: u8,
    /// Number of traitors among the generals
    #[arg(long, default_value_t = 1, value_name = "M")]
    traitors: u8,
    /// Sign the orders, so that a general cannot alter an order that he relays
    #[arg(long)]
    signed: bool,
    /// Seed that determines the traitors and their messages
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

impl Generals {
    /// Runs the algorithm, and prints every message and decision.
    ///
    /// # Errors
    /// Fails with exit code 7 if loyal generals disagree.
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let Self { generals, traitors, signed: is_signed, seed } = self;
        if traitors > generals {
            let message = format!("{traitors} of {generals} generals cannot be traitors");
            return Err(Failure::usage(codes::TRAITORS, message));
        }
        // With one loyal lieutenant there is nothing to agree on.
        let m = traitors.min(generals - 2);
        let messages = if is_signed { signed::messages(generals, m) } else { oral::messages(generals, m) };
        if messages > MOST_MESSAGES {
            let message = format!("{generals} generals with {traitors} traitors send {messages} messages");
            return Err(Failure::usage(codes::TRAITORS, message).hint(format!(
                "at most {MOST_MESSAGES} messages can be shown: use fewer generals or traitors, or \
                     add --signed"
            )));
        }
        let army = random_army(generals, traitors, seed);
        let mut passed_orders = Vec::new();
        let run = if is_signed { signed::run } else { oral::run };
        let decisions = run(&army, m, &mut Choices::seeded(seed), &mut |message| {
            passed_orders.push(PassedOrder::new(message));
        });
        passed_orders.sort_by(|left, right| {
            left.path.len().cmp(&right.path.len()).then_with(|| left.path.cmp(&right.path))
        });
        let broken = army.broken(&decisions);
        context.output.result(&Story {
            generals,
            traitors: army.traitors.iter().map(|traitor| traitor.0).collect(),
            signed: is_signed,
            seed,
            order: army.order.to_string(),
            rounds: m + 1,
            messages: passed_orders,
            decisions: decisions.iter().map(|(general, order)| (general.0, order.to_string())).collect(),
            broken,
        });
        broken.map_or(Ok(()), |broken| Err(violation_failure(1, broken)))
    }
}

fn random_army(generals: u8, traitors: u8, seed: u64) -> Army {
    let mut random = Random::new(seed);
    let mut drawn = BTreeSet::new();
    while drawn.len() < usize::from(traitors) {
        drawn.insert(General(random.below(generals.into()) as u8));
    }
    Army { generals, traitors: drawn, order: Order::Attack }
}

#[derive(Serialize)]
struct Story {
    generals: u8,
    traitors: BTreeSet<u8>,
    signed: bool,
    seed: u64,
    order: String,
    rounds: u8,
    messages: Vec<PassedOrder>,
    decisions: BTreeMap<u8, String>,
    broken: Option<&'static str>,
}

/// One message between generals. `path` lists the generals who relayed the order, ending with the sender.
#[derive(Serialize)]
struct PassedOrder {
    path: Vec<u8>,
    to: u8,
    order: Option<String>,
}

impl PassedOrder {
    fn new(message: Message<'_>) -> Self {
        let path = message.path.iter().map(|general| general.0).collect();
        Self { path, to: message.to.0, order: message.order.map(|order| order.to_string()) }
    }
}

impl Story {
    /// Formats a general's number, with an asterisk if the general is a traitor.
    fn name(&self, general: u8) -> String {
        format!("{general}{}", if self.traitors.contains(&general) { "*" } else { "" })
    }

    fn names<'a>(&self, generals: impl IntoIterator<Item = &'a u8>) -> String {
        generals.into_iter().map(|general| self.name(*general)).collect::<Vec<_>>().join(" ")
    }

    /// Formats one line of output for messages that were relayed by the same sequence of generals. The line
    /// lists each order (attack or retreat) with its recipients.
    fn format_messages(&self, messages: &[PassedOrder]) -> String {
        let mut receivers: BTreeMap<&str, Vec<u8>> = BTreeMap::new();
        for message in messages {
            receivers.entry(message.order.as_deref().unwrap_or("nothing")).or_default().push(message.to);
        }
        let orders = receivers.iter().map(|(order, to)| format!("{order} → {}", self.names(to)));
        format!("{}: {}", self.names(&messages[0].path), orders.collect::<Vec<_>>().join(", "))
    }
}

impl fmt::Display for Story {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let commander = self.name(COMMANDER.0);
        writeln!(formatter, "{} generals; a star marks a traitor. {commander} commands.", self.generals)?;
        writeln!(
            formatter,
            "\"0 2 1: attack → 3\" means: 1 tells 3 that 2 told him that 0 ordered to attack."
        )?;
        let mut round = 0;
        for messages in self.messages.chunk_by(|message, next| message.path == next.path) {
            if messages[0].path.len() > round {
                round = messages[0].path.len();
                writeln!(formatter, "\nround {round}")?;
            }
            writeln!(formatter, "  {}", self.format_messages(messages))?;
        }
        writeln!(formatter, "\nmessages   {}", self.messages.len())?;
        let decisions = self.decisions.iter().map(|(general, order)| format!("{general} {order}"));
        let decisions = decisions.collect::<Vec<_>>().join(", ");
        let none = "none: all lieutenants are traitors";
        let decisions = if decisions.is_empty() { none } else { decisions.as_str() };
        writeln!(formatter, "decisions  {decisions}")?;
        match self.broken {
            None => write!(formatter, "holds      IC1 and IC2"),
            Some(broken) => write!(formatter, "BROKEN     {broken}"),
        }
    }
}

//! Describes the messages, journal records and events of proof of work in readable text.

use synod_consensus_core::pow::{Body, Event, Message, Record};

use super::{DescribedMessage, Fact, Names, Words, Written, fact, truncated_list};

fn block(body: &Body, names: &mut Names) -> String {
    format!("{} on {}", names.block_at(body.hash(), body.height()), names.block(body.header().parent()))
}

impl DescribedMessage for Message {
    fn words(&self, names: &mut Names) -> Words {
        match self {
            Self::AskTip => Words::new("ASK-TIP", ""),
            Self::Tip { block_hash, height, .. } => Words::new("TIP", names.block_at(*block_hash, *height)),
            Self::AskHeaders { locator } => Words::new(
                "ASK-HEADERS",
                format!("has {}", truncated_list(locator.iter().map(|it| names.block(*it)))),
            )
            .because("the receiver seems to have a branch that it does not know"),
            Self::Headers { headers } => {
                Words::new("HEADERS", truncated_list(headers.iter().map(|header| names.block(header.hash()))))
            }
            Self::AskBody { block_hash } => Words::new("ASK-BLOCK", names.block(*block_hash))
                .because("the headers prove that this branch has more work than its own"),
            Self::Body(body) => Words::new("BLOCK", block(body, names)),
            Self::NoBody { block_hash } => Words::new("NO-BLOCK", names.block(*block_hash)),
            Self::NewBlock(body) => {
                Words::new("NEW-BLOCK", block(body, names)).because("this block is its new tip")
            }
            Self::NewHeader(header) => Words::new("NEW-HEADER", names.block(header.hash())),
        }
    }
}

impl Written for Record {
    fn fact(&self, names: &mut Names) -> Option<Fact> {
        let Self::InvalidBlock { block_hash } = self;
        fact(format!("block {}", names.block(*block_hash)), "invalid")
    }
}

/// Describes a miner's event in a phrase that can follow the miner's name, such as "undoes 2 blocks".
pub(crate) fn mining_event(event: &Event, names: &mut Names) -> String {
    match event {
        Event::Reorganised { fork, depth, .. } => {
            let blocks = if *depth == 1 { "block" } else { "blocks" };
            format!("undoes {depth} {blocks}, back to {}: another branch has more work", names.block(*fork))
        }
        Event::SettledReversed { depth } => {
            format!("warns that settled blocks were among the {depth} undone")
        }
        Event::InvalidBlock { block_hash, height, reason } => {
            format!("condemns block {}: {reason}", names.block_at(*block_hash, *height))
        }
    }
}

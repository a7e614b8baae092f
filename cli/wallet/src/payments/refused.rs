//! Transactions that a node has refused. It may run them all the same, until a block has used their nonces.

use std::path::Path;

use synod_client::failure::Outcome;
use synod_client::node::Node;
use synod_types::TransactionId;

use crate::home::network::Network;
use crate::payments::nonces::{self, Verdict};
use crate::payments::outbox::{Outbox, Record};

/// Warns of each one that has run. It changes no file, and needs no lock.
pub fn warn_of_made(node: &Node, wallet: &Path, network: &Network) -> Outcome<()> {
    // A damaged record stops only its account's payments.
    let slots = Outbox::all(wallet, network)?
        .into_iter()
        .flat_map(|outbox| outbox.refused().slots().unwrap_or_default());
    let ids = Vec::from_iter(slots.flat_map(|slot| slot.records).map(|record| record.id));
    for made in node.checked_transactions(&ids)?.iter().filter(|one| one.check.is_proven()) {
        warn(node, made.value.id);
    }
    Ok(())
}

/// Moves those that have run back to the outbox, and forgets those that never can. Returns the others, unless the outbox makes the
/// same payment with the same nonce.
pub(crate) fn reconcile(node: &Node, outbox: &Outbox) -> Outcome<Vec<Record>> {
    let (refused, mut open) = (outbox.refused(), Vec::new());
    for slot in refused.slots()? {
        let rivals = outbox.records_of(slot.nonce)?;
        match nonces::verdict(node, &slot)? {
            Verdict::Made(id) => {
                warn(node, id);
                outbox.write(slot.record(id))?;
                for lost in rivals.iter().filter(|rival| !rival.is_like(slot.record(id))) {
                    node.warn(format!(
                        "an earlier payment was not made, because {id} used its nonce: {}",
                        lost.id
                    ));
                    outbox.remove([lost])?;
                }
                refused.remove(&slot.records)?;
            }
            Verdict::NotMade => refused.remove(&slot.records)?,
            Verdict::NonceUsed | Verdict::Open => {
                open.extend(
                    slot.records
                        .into_iter()
                        .filter(|record| !rivals.iter().any(|rival| rival.is_like(record))),
                );
            }
        }
    }
    Ok(open)
}

fn warn(node: &Node, id: TransactionId) {
    node.warn(format!("a transaction that a node refused has run all the same: {id}"));
}

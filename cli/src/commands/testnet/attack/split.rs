//! `synod testnet attack --split`: shows that with more Byzantine members than the committee tolerates, two
//! different blocks become final at the same height.
//!
//! The honest members form two groups, and each group makes a quorum together with the Byzantine members. The
//! Byzantine members finalise one payment with the first group. They then roll their data back to a snapshot,
//! and finalise a different payment with the second group. Each group is stopped during the other group's
//! turn, which has the same effect as a slow network.
//!
//! The command uses the smallest number of Byzantine members that can cause a fork, such as one of three
//! under Paxos. With `--json`, it prints the certificates of both blocks.

use std::fmt;

use serde::Serialize;
use synod_api::codes;
use synod_api::types::{BlockReference, CertificateView};
use synod_client::failure::{Exit, Failure, Outcome};
use synod_node::driver::void_votes;
use synod_testnet::folder::Endpoint;
use synod_testnet::network::Testnet;
use synod_types::{BlockHash, Bytes, Height};

use super::super::snapshot::{interruptible_scope, wallet_paths};
use super::payments::pay_once;
use super::{client, guard, is_voting, to_failure};
use crate::context::Context;
use crate::output::count;

/// Saves a snapshot of the test network, makes Byzantine validators finalise two conflicting blocks, and
/// leaves all nodes stopped.
///
/// # Errors
/// Fails unless `force` is set and all validators are running and voting.
pub(super) fn run(testnet: &Testnet, context: &Context, force: bool) -> Outcome<()> {
    let committee = guard::check_attack_allowed(testnet, &testnet.find("0").map_err(to_failure)?, true)?;
    let members = committee.members.iter().map(|member| find_voting_member(testnet, &member.name));
    let members: Vec<Endpoint> = members.collect::<Outcome<_>>()?;
    // Any two quorums overlap in this many members, and all of those must be Byzantine for a fork.
    let (liars, honest) = members.split_at(2 * committee.quorum as usize - members.len());
    if honest.is_empty() {
        let message = "every decision of this committee needs all members, so the committee cannot be split";
        return Err(Failure::new(Exit::Refused, codes::NO_ATTACK, message));
    }
    if !force {
        let liars = count(liars.len() as u64, "liar");
        let message = format!("{liars} among {} members will break this chain", members.len());
        return Err(Failure::new(Exit::Refused, codes::NOT_TOLERATED, message)
            .hint("add --force to proceed; the network is saved in a snapshot first"));
    }
    let progress = context.output.progress("saving the network");
    let (snapshot, tip) = save_snapshot(testnet, context)?;
    progress.set_message("deciding one block with each side");
    let height = Height(tip + 1);
    let (first_half, second_half) = honest.split_at(honest.len() / 2);
    let decide = |payer: u8, side: &[Endpoint]| {
        testnet.down(false).map_err(to_failure)?;
        for node in liars.iter().chain(side) {
            testnet.make_forget(&node.name, &snapshot).map_err(to_failure)?;
            testnet.start(&node.name).map_err(to_failure)?;
        }
        pay_once(payer, &side[0])?;
        let certificate = client(&side[0])?.certificate(Some(BlockReference::Height(height)))?;
        Ok::<_, Failure>(FinalBlock::new(&side[0], certificate, &members))
    };
    let blocks = decide(0, first_half).and_then(|first| Ok([first, decide(1, second_half)?]));
    testnet.down(false).map_err(to_failure)?;
    for liar in liars {
        void_votes(&liar.folder).map_err(|error| Failure::failed(codes::FILE, error.to_string()))?;
    }
    let way_back = format!("`synod testnet restore {snapshot}` goes back to the chain before the attack");
    let blocks = blocks.map_err(|failure| failure.hint(way_back.clone()))?;
    if blocks[0].block_hash == blocks[1].block_hash {
        let message = "both sides decided a payment that was in flight before; try again on an idle chain";
        return Err(Failure::failed(codes::STILL_AGREE, message).hint(way_back));
    }
    let liars = blocks[0].signers.iter().filter(|name| blocks[1].signers.contains(name)).cloned().collect();
    drop(progress);
    context.output.result(&Split { height, blocks, liars, snapshot });
    Ok(())
}

/// Returns a member's node, after checking that it is running, voting and allowed to attack.
fn find_voting_member(testnet: &Testnet, name: &str) -> Outcome<Endpoint> {
    let node = testnet.find(name).map_err(to_failure)?;
    guard::check_attack_allowed(testnet, &node, true)?;
    if is_voting(&client(&node)?.status()?.facts) && !synod_node::driver::has_lied(&node.folder) {
        return Ok(node);
    }
    Err(Failure::new(
        Exit::Refused,
        codes::NO_VOTE,
        format!("{name} has been Byzantine or has no vote, but --split needs all members"),
    )
    .hint(format!("restore its vote with `synod validator rejoin {name}`")))
}

/// Saves a snapshot of the network under an unused name. Returns the name and the chain's height.
fn save_snapshot(testnet: &Testnet, context: &Context) -> Outcome<(String, u64)> {
    let taken: Vec<String> = testnet
        .snapshots()
        .map_err(to_failure)?
        .into_iter()
        .flatten()
        .map(|snapshot| snapshot.name)
        .collect();
    let mut names = (1..=taken.len() + 1).map(|number| format!("before-split-{number}"));
    let name = names.find(|name| !taken.contains(name)).expect("there is one name more than snapshots");
    let saved =
        testnet.save(&name, &interruptible_scope(&wallet_paths(testnet, context)?)).map_err(to_failure)?;
    Ok((name, saved.height.unwrap_or(0)))
}

/// The result of the attack: two different final blocks at the same height.
#[derive(Serialize)]
struct Split {
    height: Height,
    blocks: [FinalBlock; 2],
    /// The Byzantine validators, which signed the finality certificates of both conflicting blocks.
    liars: Vec<String>,
    /// The name of the snapshot taken before the attack.
    snapshot: String,
}

/// One of the two conflicting blocks, with the honest node at which it is final and its certificate.
#[derive(Serialize)]
struct FinalBlock {
    node: String,
    block_hash: BlockHash,
    signers: Vec<String>,
    /// The certificate in its canonical encoding, for independent verification.
    certificate: Bytes,
}

impl FinalBlock {
    fn new(node: &Endpoint, view: CertificateView, members: &[Endpoint]) -> Self {
        let signers = view.signers.iter().filter_map(|index| members.get(usize::from(*index)));
        let signers = signers.map(|member| member.name.clone()).collect();
        Self { node: node.name.clone(), block_hash: view.block_hash, signers, certificate: view.certificate }
    }
}

impl fmt::Display for Split {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { height, blocks, liars, snapshot } = self;
        writeln!(formatter, "two different blocks are final at height {height}:")?;
        for FinalBlock { node, block_hash, signers, .. } in blocks {
            writeln!(formatter, "  at {node}  {block_hash}, certified by {}", signers.join(", "))?;
        }
        writeln!(
            formatter,
            "{} signed both; the chain is broken, and all nodes are stopped",
            liars.join(" and ")
        )?;
        writeln!(formatter, "  check it     synod chain audit {} {}", blocks[0].node, blocks[1].node)?;
        write!(formatter, "  go back      synod testnet restore {snapshot}")
    }
}

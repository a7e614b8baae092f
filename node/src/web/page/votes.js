// Tracks which member proposed each recent block, and which members signed it.
//
// A certificate holds only a quorum of signatures, so a member that is missing from it may still have voted.

import { chain, node } from "./live.js";

/** How many blocks are shown. */
export const SHOWN = 24;
/** The pause between updates. On a busy chain, only the newest blocks are sampled. */
const PAUSE_MS = 400;

/** `{ height, leader, signers }`, the newest first. Leaders and signers are members' indexes. */
let columns = [];
/** The result of `currentSource` when the columns were read. */
let source = null;

/** The columns of the current committee and branch. */
export function votes() {
  return source === currentSource() ? columns : [];
}

function currentSource() {
  return `${chain.committee?.epoch} ${chain.branch}`;
}

/** Calls `tell` now and after each change of `votes`, until `signal` aborts. */
export function followVotes(signal, tell) {
  let isBusy = false;
  const update = async () => {
    if (isBusy || signal.aborted) return;
    isBusy = true;
    if (await extend()) tell();
    setTimeout(() => {
      isBusy = false;
      if (isBehind()) update();
    }, PAUSE_MS);
  };
  chain.addEventListener("blocks", update, { signal });
  chain.addEventListener("status", () => isBehind() && update(), { signal });
  tell();
  update();
}

function isBehind() {
  return chain.committee !== null && chain.settled > (votes()[0]?.height ?? 0);
}

/** Adds the newest certified blocks, and returns whether there were any. */
async function extend() {
  const { committee, status } = chain;
  if (!committee || !status) return false;
  const begun = currentSource();
  const known = votes();
  const newest = chain.settled;
  const seen = known[0]?.height ?? Math.max(committee.base, status.base_height);
  const count = Math.min(newest - seen, known.length === 0 ? SHOWN : 3);
  const heights = Array.from({ length: Math.max(count, 0) }, (_, at) => newest - at);
  const found = await Promise.all(heights.map((height) => one(height, committee)));
  columns = [...found.filter(Boolean), ...known].slice(0, SHOWN);
  source = begun;
  return found.length > 0;
}

async function one(height, { epoch, members }) {
  try {
    const [{ commitment }, { signers, position }] = await Promise.all([
      node.call("synod_block", height, false),
      node.call("synod_certificate", height),
    ]);
    // The indexes of another epoch mean other members.
    if (position.epoch !== epoch) return null;
    const leader = members.find((member) => member.address === commitment.proposer);
    return { height, leader: leader?.index ?? null, signers };
  } catch {
    // Pruned, or not certified yet.
    return null;
  }
}

// Describes a block's finality.

import { make, write } from "./dom.js";
import { counted } from "./format.js";
import { chain } from "./live.js";

/** A block's finality as text: "final", "being certified", or its depth. */
export function finality(height) {
  if (height === 0) return "genesis";
  if (chain.hasCommittee) return chain.isSettled(height) ? "final" : "being certified";
  const deep = `${counted(chain.head.height - height + 1, "block")} deep`;
  return chain.isSettled(height) ? `${deep}, settled` : deep;
}

/**
 * A finality badge that updates until `signal` aborts. With `isNeutral` it is never green, so it cannot be read as
 * success.
 */
export function stateOf({ height, hash, isOff = false, isNeutral = false }, signal) {
  const label = make("span", { class: "state" });
  const update = () => {
    const hasLeft = isOff || hasLeftChain(hash);
    write(label, hasLeft ? "not on the best chain" : finality(height));
    label.classList.toggle("sure", !isNeutral && !hasLeft && (height === 0 || chain.isSettled(height)));
    label.classList.toggle("bad", hasLeft);
  };
  for (const event of ["status", "blocks"]) chain.addEventListener(event, update, { signal });
  update();
  return label;
}

/** Whether a recent reorganisation removed the block, and the block has not returned. */
export function hasLeftChain(hash) {
  const isIt = (block) => block.hash === hash;
  return chain.left.some(isIt) && !chain.blocks.some(isIt);
}

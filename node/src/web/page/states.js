// Describes a block's finality.

import { make, write } from "./dom.js";
import { counted } from "./format.js";
import { chain } from "./live.js";

/** A block's finality as text: "final", "being certified", or its depth. */
export function finality(height) {
  if (height === 0) return "genesis";
  if (chain.hasCommittee) return chain.isSettled(height) ? "final" : "being certified";
  const deep = `${counted(Math.max(chain.head.height - height, 0) + 1, "block")} deep`;
  return chain.isSettled(height) ? `${deep}, settled` : deep;
}

/**
 * A finality badge that updates until `signal` aborts. With `isNeutral` it is never green, so it cannot be read as
 * success.
 */
export function stateOf({ height, isOff = false, isNeutral = false }, signal) {
  const label = make("span", { class: "state" });
  const update = () => {
    write(label, isOff ? "not on the best chain" : finality(height));
    label.classList.toggle("sure", !isNeutral && !isOff && (height === 0 || chain.isSettled(height)));
    label.classList.toggle("bad", isOff);
  };
  for (const event of ["status", "blocks"]) chain.addEventListener(event, update, { signal });
  update();
  return label;
}

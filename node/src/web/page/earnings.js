// An account's mining rewards: their sum, and when the immature ones can be spent.

import { derive } from "./derive.js";
import { facts, make } from "./dom.js";
import { exact, grouped } from "./format.js";
import { chain, node } from "./live.js";
import { money } from "./names.js";

/** How many of the account's newest items are summed. */
const ITEMS = 1000;
const PAUSE_MS = 5000;

/** A summary of the rewards that updates with the chain. It is empty for an account without rewards. */
export function earnings(address, signal) {
  const element = make("div");
  if (chain.status.ordering !== "pow") return element;
  derive(element, signal, {
    async read() {
      const page = await node.call("synod_history", address, null, ITEMS, "balance");
      const { immature } = await node.call("synod_account", address, page.height);
      return { page, immature };
    },
    render({ page, immature }) {
      const found = rows(page, immature).filter(Boolean);
      return found.length > 0 && facts(found);
    },
    pauseMs: PAUSE_MS,
  });
  return element;
}

function rows({ items, height, next_cursor: more, base_height: base }, immature) {
  const [depth, spacing] = [chain.status.facts.settled_depth, chain.status.facts.spacing_seconds].map(Number);
  const after = more ? items.at(-1).height : base;
  const rewards = items.filter((item) => item.height > after && ["reward", "tips"].includes(item.kind));
  const sum = rewards.reduce((all, { value }) => all + BigInt(value), 0n);
  const due = rewards.map((item) => item.height + depth).filter((block) => block > height);
  const at = (block) => `block ${grouped(block)} (in about ${duration((block - height) * spacing)})`;
  const [first, last] = [due.at(-1), due[0] ?? after + depth];
  return [
    sum > 0n && [
      after > 0 ? `Earned after block ${grouped(after)}` : "Earned by mining",
      money(String(sum), exact),
    ],
    immature !== "0" && ["Immature rewards", money(immature, exact)],
    immature !== "0" && [
      "Spendable",
      `${first < last ? `in part by ${at(first)}, in full ` : ""}by ${at(last)}`,
    ],
  ];
}

function duration(seconds) {
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}

// The Mempool view: pending transactions, and why each is still pending.

import { make } from "./dom.js";
import { bytes, counted, grouped, gwei } from "./format.js";
import { chain, node } from "./live.js";
import { row } from "./transactions.js";
import { inTurns } from "./turns.js";

const SHOWN = 200;

export async function show(view, _, signal) {
  await chain.known();
  const content = make("div");
  view.append(make("h1", null, "Mempool"), content);
  let seen = null;
  const update = async () => {
    const pool = await node.call("synod_pool");
    const state = JSON.stringify(pool.entries.map(({ id, reason }) => [id, reason]));
    if (state !== seen && !signal.aborted) content.replaceChildren(...list(pool));
    seen = state;
  };
  await update();
  chain.addEventListener("status", inTurns(update), { signal });
}

function list({ transactions, bytes: size, bytes_limit: limit, senders, fee_to_enter: fee, entries }) {
  if (transactions === 0) return [make("p", { class: "empty" }, "This node has no pending transactions.")];
  const usage = `${bytes(size)} of ${bytes(limit)}`;
  const summary = `${counted(transactions, "pending transaction")} from ${counted(senders, "account")}, using ${usage}.`;
  const rest = transactions - Math.min(entries.length, SHOWN);
  return [
    make(
      "p",
      { class: "quiet" },
      summary,
      fee !== "0" && ` The mempool is full, so a new transaction must offer at least ${gwei(fee)}.`,
    ),
    make(
      "ul",
      { class: "rows" },
      entries.slice(0, SHOWN).map((entry) => row({ ...entry, waits: true })),
    ),
    rest > 0 && make("p", { class: "quiet" }, `and ${grouped(rest)} more`),
  ].filter(Boolean);
}

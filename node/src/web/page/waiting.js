// The Mempool view: pending transactions, and why each is still pending.

import { derive } from "./derive.js";
import { make } from "./dom.js";
import { bytes, counted, grouped, gwei } from "./format.js";
import { chain, node } from "./live.js";
import { row } from "./transactions.js";

const SHOWN = 200;
/** A busy chain has many blocks per second, and a full mempool is a large response. */
const PAUSE_MS = 700;

export async function show(view, _, signal) {
  const content = make("div");
  view.append(make("h1", null, "Mempool"), content);
  await derive(content, signal, {
    async read() {
      const pool = await node.call("synod_pool");
      for (const entry of pool.entries) entry.reason = chain.pendingReason(entry.reason);
      return pool;
    },
    dependsOn: "mempool",
    identity: (pool) => [
      pool.transactions,
      pool.fee_to_enter,
      pool.entries.map(({ id, reason }) => [id, reason]),
    ],
    render: list,
    pauseMs: PAUSE_MS,
  });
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

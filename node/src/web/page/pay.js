// Sends transactions from the funded accounts of test networks.
//
// The explorer signs in the browser, with keys that are public. The node accepts these transactions only on a test
// network, and only from a browser on the same machine.

import { DEV } from "./accounts.js";
import { fromHex, fromNumber, fromText, joined, toHex } from "./bytes.js";
import { exact } from "./format.js";
import { chain, node } from "./live.js";
import { RpcError } from "./node.js";
import { forgetSent, recordSent, sentTransactions } from "./sent.js";
import { settings } from "./settings.js";
import { sha256 } from "./sha256.js";

const PLAIN_GAS = 21_000;
/** The longest time for which a transaction's latency is measured. */
const MAX_LATENCY_MS = 60_000;

/** The ids of the transactions whose submission has no response yet. */
const submitting = new Set();
/** The latency of each listed transaction that was sent since the explorer was loaded, by id. */
const latencies = new Map();

let isOffered = false;
settings.then(({ sends }) => (isOffered = sends === true));

/** Whether the node accepts transactions from the explorer. */
export function mayPay() {
  return isOffered && chain.status?.testnet === true;
}

/**
 * The id of a transaction that this payment would repeat, or `undefined`. It is an equal transaction from this browser
 * that is pending, or was the last one sent and has not been erased, as by a restore.
 */
export async function earlierCopy(payment) {
  const digest = digestOf(payment);
  for (const [position, { id, digest: other }] of sentTransactions().entries()) {
    if (other !== digest) continue;
    if (submitting.has(id)) return id;
    const { status } = await node.call("synod_transaction", id);
    if (status === "pending" || (position === 0 && status === "included")) return id;
  }
  return undefined;
}

function digestOf({ index, to, value, data }) {
  return toHex(sha256([index], fromHex(to), fromNumber(value, 32), fromHex(data)));
}

/** Signs, records and submits a transaction of `dev<index>`. Returns its id. */
export async function pay(payment) {
  const { index, to, value, functionName } = payment;
  const { id, raw } = await sign(payment);
  // The record comes first. A reload during the submission would otherwise forget a payment that still runs.
  recordSent({ id, from: DEV[index], to, value: String(value), digest: digestOf(payment), functionName });
  submitting.add(id);
  try {
    await node.call("synod_submit", raw);
  } catch (error) {
    if (!(error instanceof RpcError))
      throw Object.assign(error, { hint: "the transaction may still run: the Send page shows its outcome" });
    // A submission is repeated after a lost connection, and the first attempt may have succeeded.
    if ((await node.call("synod_transaction", id)).status === "unknown") {
      forgetSent(id);
      throw error.code === "insufficient_funds" ? insufficientFunds(index, error.details) : error;
    }
  } finally {
    submitting.delete(id);
  }
  const listed = sentTransactions().map((sent) => sent.id);
  for (const old of latencies.keys()) if (!listed.includes(old)) latencies.delete(old);
  latencies.set(
    id,
    measureLatency(id).catch(() => null),
  );
  return id;
}

export function isSubmitting(id) {
  return submitting.has(id);
}

/** A promise of `{ blockHash, millis }` or `null`, if the transaction was sent since the explorer was loaded. */
export function latencyOf(id) {
  return latencies.get(id);
}

/** The node states these amounts in wei. */
function insufficientFunds(index, { balance, cost, waiting = "0" }) {
  const pending = waiting === "0" ? "" : `, and its pending transactions may cost ${exact(waiting)}`;
  const message = `insufficient funds: dev${index} has ${exact(balance)}, but this transaction needs ${exact(cost)}`;
  return Object.assign(new Error(message + pending), { hint: "send less, and leave enough for the fee" });
}

/** Returns the signed transaction in hex, and its id. */
async function sign({ index, to, value, data }) {
  const from = DEV[index];
  const call = { from, to, value: String(value), data };
  const account = await node.call("synod_account", from);
  if (value > BigInt(account.balance))
    throw insufficientFunds(index, { balance: account.balance, cost: value });
  const [fees, estimate] = await Promise.all([
    node.call("synod_fees"),
    node.call("synod_estimate_gas", call),
  ]);
  if (estimate.gas === null) throw Object.assign(new Error("the call failed"), { to, estimate });
  // The state may change before the transaction runs, so a contract call gets 25% more gas than estimated.
  const gas = data === "0x" && estimate.gas <= PLAIN_GAS ? PLAIN_GAS : Math.ceil(estimate.gas * 1.25);
  const tip = BigInt(fees.suggested_tip);
  const { secret, open } = await keyOf(index);
  const body = joined(
    fromNumber(chain.status.chain_id, 8),
    open,
    fromNumber(account.pending_nonce, 8),
    fromNumber(2n * BigInt(fees.next_base_fee) + tip, 16),
    fromNumber(tip, 16),
    fromNumber(gas, 8),
    [1, ...fromHex(to)],
    fromNumber(value, 32),
    counted(fromHex(data)),
    // An empty access list, and no expiry height.
    fromNumber(0, 8),
    [0],
  );
  const signed = joined(fromText("synod/transaction/v1"), fromHex(chain.status.genesis_hash), body);
  const signature = new Uint8Array(await crypto.subtle.sign("Ed25519", secret, signed));
  // The kind of native transactions is 0.
  return { id: toHex(sha256(signed)), raw: toHex(joined(fromNumber(0, 4), body, signature)) };
}

function counted(bytes) {
  return joined(fromNumber(bytes.length, 8), bytes);
}

async function keyOf(index) {
  const seed = sha256(fromText("synod/testnet/dev/v1"), [index]);
  const wrapped = joined(fromHex("302e020100300506032b657004220420"), seed);
  try {
    const secret = await crypto.subtle.importKey("pkcs8", wrapped, "Ed25519", true, ["sign"]);
    const { x } = await crypto.subtle.exportKey("jwk", secret);
    const letters = atob(x.replaceAll("-", "+").replaceAll("_", "/"));
    return { secret, open: Uint8Array.from(letters, (letter) => letter.charCodeAt(0)) };
  } catch {
    throw new Error("this browser cannot sign with Ed25519: use a newer browser or `synod wallet send`");
  }
}

/** Measures the time until a transaction is in a final block, or under proof of work in any block. */
async function measureLatency(id) {
  const begun = performance.now();
  for (let millis = 0; millis < MAX_LATENCY_MS;) {
    const { status, settled, block_hash: blockHash } = await node.call("synod_transaction", id);
    millis = performance.now() - begun;
    if (status === "included" && (settled || !chain.hasCommittee)) return { blockHash, millis };
    // A committee usually needs only milliseconds, so polling slows down only after a longer wait.
    if (millis > 200) await new Promise((done) => setTimeout(done, 200));
  }
  return null;
}

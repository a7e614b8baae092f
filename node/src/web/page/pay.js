// Sends transactions from the funded accounts of test networks.
//
// The explorer signs in the browser, with keys that are public. The node accepts these transactions only on a test
// network, and only from a browser on the same machine.

import { DEV } from "./accounts.js";
import { fromHex, fromNumber, fromText, joined, toHex } from "./bytes.js";
import { chain, node } from "./live.js";
import { settings } from "./settings.js";
import { sha256 } from "./sha256.js";

const PLAIN_GAS = 21_000;

let isOffered = false;
settings.then(({ sends }) => (isOffered = sends === true));

/** Whether the node accepts transactions from the explorer. */
export function mayPay() {
  return isOffered && chain.status?.testnet === true;
}

/** Signs and submits a transaction of `dev<index>`. Returns its id. */
export async function pay({ index, to, value, data = "0x" }) {
  const from = DEV[index];
  const call = { from, to, value: String(value), data };
  const [account, fees, estimate] = await Promise.all([
    node.call("synod_account", from),
    node.call("synod_fees"),
    node.call("synod_estimate_gas", call),
  ]);
  if (estimate.gas === null)
    throw Object.assign(new Error(estimate.reason ?? "the call fails with any gas limit"), { estimate });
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
    to === null ? [0] : [1, ...fromHex(to)],
    fromNumber(value, 32),
    counted(fromHex(data)),
    // An empty access list, and no expiry height.
    fromNumber(0, 8),
    [0],
  );
  const signed = joined(fromText("synod/transaction/v1"), fromHex(chain.status.genesis_hash), body);
  const signature = new Uint8Array(await crypto.subtle.sign("Ed25519", secret, signed));
  // The kind of native transactions is 0.
  const { id } = await node.call("synod_submit", toHex(joined(fromNumber(0, 4), body, signature)));
  return id;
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

/**
 * Waits until a transaction is in a block that is final, or under proof of work in any block. Returns its
 * status, also when another transaction has replaced it.
 */
export async function included(id, signal) {
  const begun = performance.now();
  for (;;) {
    const found = await node.call("synod_transaction", id);
    const isThere = found.status === "included" && (found.settled || !chain.hasCommittee);
    if (isThere || found.replaced_by || signal.aborted)
      return { ...found, millis: performance.now() - begun };
    // A committee usually needs only milliseconds, so polling slows down only after a longer wait.
    if (performance.now() - begun > 200) await new Promise((done) => setTimeout(done, 200));
  }
}

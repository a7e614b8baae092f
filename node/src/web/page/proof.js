// Verifies an account proof in the browser, as `synod chain verify` does. The checks link the account to the state
// root, the root to the header, and the header to a certificate, to proof of work or to the genesis.

import { fromHex, fromText, isEqual, joined, toHex, toNumber } from "./bytes.js";
import { counted } from "./format.js";
import { absorb, compress, digest, sha256 } from "./sha256.js";

/**
 * The offset of the state root in a commitment. It follows the format, position, height, milliseconds and transaction
 * root.
 */
const STATE_ROOT = 4 + 16 + 8 + 2 + 32;

/** Reads canonical bytes in order. */
class Reader {
  constructor(bytes) {
    this.rest = bytes;
  }

  take(length) {
    if (this.rest.length < length) throw new Error("the proof is truncated");
    const taken = this.rest.subarray(0, length);
    this.rest = this.rest.subarray(length);
    return taken;
  }

  number(length) {
    return Number(toNumber(this.take(length)));
  }
}

/** Hashes a node of the state tree: one SHA-256 compression after a prefix block that identifies the node's kind. */
function treeHash(tag, depth, left, right) {
  const kind = new Uint8Array(64);
  kind.set(fromText(tag));
  kind[63] = depth;
  return digest(compress(absorb(kind), joined(left, right)));
}

/**
 * Verifies a Merkle path. Returns the hash of the key's value, or `null` if the key is absent. Throws if the path is
 * invalid.
 */
function follow(path, root, key) {
  const reader = new Reader(path);
  const steps = Array.from({ length: reader.number(8) }, () => ({
    depth: reader.number(1),
    other: reader.take(32),
  }));
  if (reader.number(1) !== 1) throw new Error("the path does not end in a leaf");
  const [end, value] = [reader.take(32), reader.take(32)];
  const side = (of, depth) => (of[depth >> 3] >> (7 - (depth % 8))) & 1;
  const isAstray = steps.some(
    ({ depth }, at) => side(end, depth) !== side(key, depth) || (at > 0 && steps[at - 1].depth >= depth),
  );
  if (isAstray) throw new Error("the path does not lead to this account");
  const reached = steps.reduceRight(
    (below, { depth, other }) =>
      treeHash("synod/trie/inner/v1", depth, ...(side(key, depth) ? [other, below] : [below, other])),
    treeHash("synod/trie/leaf/v1", 0, end, value),
  );
  if (!isEqual(reached, root)) throw new Error("the path does not end at the state root");
  return isEqual(end, key) ? value : null;
}

/** The hash of the account's value, or `null` if the account does not exist. */
function valueOf(bytes) {
  if (!bytes) return null;
  const reader = new Reader(fromHex(bytes));
  const [nonce, balance] = [reader.take(8), reader.take(32)];
  const code = reader.number(1) ? reader.take(32) : new Uint8Array(32);
  const isEmpty = [nonce, balance, code].every((part) => part.every((byte) => byte === 0));
  return isEmpty ? null : sha256(nonce, balance, code);
}

/** The spendable balance in the proof. */
export function balanceIn({ account }) {
  return account ? toNumber(fromHex(account).subarray(8, 40)) : 0n;
}

/**
 * Verifies a proof and returns each step as `{ says, holds }`. `holds` is `null` if the browser cannot check the
 * step.
 */
export async function check(proof, committee, genesis) {
  const steps = [];
  const step = (says, holds) => steps.push({ says, holds });
  const [header, commitment] = [fromHex(proof.header), fromHex(proof.commitment)];
  const hash = sha256(sha256(header));
  step(`The header matches the hash of block ${proof.height}`, toHex(hash.toReversed()) === proof.block_hash);
  step(
    "The header contains the hash of the block's commitment",
    isEqual(sha256(commitment), header.subarray(36, 68)),
  );
  const root = commitment.subarray(STATE_ROOT, STATE_ROOT + 32);
  try {
    const found = follow(
      fromHex(proof.proof),
      root,
      sha256(fromText("synod/state/account/v1"), fromHex(proof.address)),
    );
    const value = valueOf(proof.account);
    step(
      "The committed state contains this account with this balance",
      value && found ? isEqual(value, found) : value === found,
    );
  } catch (error) {
    step(`The committed state contains this account: ${error.message}`, false);
  }
  // Nobody signs or mines block 0. Its header has the genesis hash in place of a parent.
  if (proof.height === 0)
    step(
      "The header names this network's genesis; block 0 needs no other proof",
      toHex(header.subarray(4, 36)) === genesis,
    );
  else if (proof.certificate) steps.push(await vouched(fromHex(proof.certificate), hash, committee, genesis));
  else if (committee) step("The committee has not certified this block yet", null);
  else step(`The header proves ${work(header)}`, isWorked(header, hash));
  return steps;
}

/** Whether a quorum signed this block. */
async function vouched(certificate, hash, committee, genesis) {
  const reader = new Reader(certificate);
  const statement = reader.take(56);
  const [signers, count] = [toNumber(reader.take(8)), reader.number(8)];
  const says = `A quorum of ${counted(count, "member")} certified this block as final`;
  const epoch = statement.subarray(0, 8);
  if (toNumber(epoch) !== BigInt(committee.epoch))
    return { says: `${says}, in an earlier epoch`, holds: null };
  if (!globalThis.crypto?.subtle)
    return {
      says: `${says}; this browser checks signatures only on the node's own machine and over HTTPS`,
      holds: null,
    };
  const signed = joined(fromText("synod/attestation/v1"), fromHex(genesis), epoch, statement);
  const members = committee.members.filter(({ index }) => (signers >> BigInt(index)) & 1n);
  try {
    const signatures = members.map(() => reader.take(64));
    const valid = await Promise.all(
      members.map(async ({ key }, at) => {
        const open = await crypto.subtle.importKey("raw", fromHex(key), "Ed25519", false, ["verify"]);
        return crypto.subtle.verify("Ed25519", open, signatures[at], signed);
      }),
    );
    const isQuorum = count === members.length && count >= committee.quorum;
    return { says, holds: isQuorum && valid.every(Boolean) && isEqual(statement.subarray(24, 56), hash) };
  } catch {
    return { says: `${says}; this browser cannot check Ed25519 signatures`, holds: null };
  }
}

function targetOf(header) {
  const bits = new DataView(header.buffer, header.byteOffset).getUint32(72, true);
  const [exponent, factor] = [BigInt(bits >>> 24), BigInt(bits & 0x7fffff)];
  return exponent > 3n ? factor << (8n * (exponent - 3n)) : factor >> (8n * (3n - exponent));
}

function isWorked(header, hash) {
  return toNumber(hash.toReversed()) <= targetOf(header);
}

function work(header) {
  return `the work of about ${((1n << 256n) / (targetOf(header) + 1n)).toLocaleString("en")} hashes`;
}

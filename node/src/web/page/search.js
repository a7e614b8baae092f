// Resolves a search for a block height, a hash, an address or a name.

import { reversed } from "./bytes.js";
import { refreshNames } from "./contacts.js";
import { grouped } from "./format.js";
import { chain, node } from "./live.js";
import { accountNamed } from "./names.js";
import { bare, quoted } from "./text.js";

const NUMBER = /^(?:#\s*)?\d[\d,. ]*$/;
/** A whole number, whose separators can only mark thousands. */
const HEIGHT = /^(?:#\s*)?(?:\d+|[1-9]\d{0,2}([,. ])\d{3}(?:\1\d{3})*)$/;
/** A height as Ethereum tools write it. Thirteen digits always fit into a JavaScript number. */
const HEX_HEIGHT = /^#?(0x[0-9a-f]{1,13})$/i;
/** Hex digits that may have been copied from an abbreviated hash or address, which shows at least four. */
const PARTIAL_HEX = /^(?:0x[0-9a-f]{4,}|[0-9a-f]{6,})$|^(?:0x)?[0-9a-f]+(?:…|\.\.\.)[0-9a-f]*$/i;
const PARTIAL_ADVICE = "enter all 64 digits of a hash, or all 40 of an address";
const BLOCKS = ["latest", "safe", "settled", "genesis"];

/** Whether a text cannot be a name, because it means a block or an address, or looks like one. */
export function isReserved(text) {
  return NUMBER.test(text) || BLOCKS.includes(text.toLowerCase()) || /^#?0x|^[0-9a-f]{40}$/i.test(text);
}

/** Returns the URL fragment of the matching view. Throws if nothing matches. */
export async function find(input) {
  const text = bare(input);
  // An address or a hash can consist of decimal digits.
  const [digits] = /^(?:0x)?([0-9a-f]+)$/i.exec(text)?.slice(1) ?? [""];
  if (digits.length === 40) return `#/account/0x${digits}`;
  if (digits.length === 64) return byHash(`0x${digits.toLowerCase()}`);
  if (PARTIAL_HEX.test(text)) await rejectAmbiguousHeight(text);
  if (HEIGHT.test(text)) return `#/block/${text.replace(/\D/g, "")}`;
  if (NUMBER.test(text))
    throw new Error(
      `${quoted(text)} is not a block height: enter a whole number. Amounts cannot be searched`,
    );
  if (HEX_HEIGHT.test(text)) return `#/block/${Number(HEX_HEIGHT.exec(text)[1])}`;
  if (BLOCKS.includes(text.toLowerCase())) return `#/block/${text.toLowerCase()}`;
  await refreshNames();
  const address = accountNamed(text);
  if (address) return `#/account/${address}`;
  if (PARTIAL_HEX.test(text)) throw new Error(`${quoted(text)} is neither a hash nor an address: ${PARTIAL_ADVICE}`);
  throw new Error(
    text
      ? "no block, transaction or account matches this search"
      : "enter a block height, a hash, an address or a name",
  );
}

/** Throws if the start of a hash would be read as a height, unless it is the plain number of an existing block. */
async function rejectAmbiguousHeight(text) {
  if (!HEIGHT.test(text) && !HEX_HEIGHT.test(text)) return;
  await chain.known();
  const height = Number(text);
  const exists = height <= chain.head.height;
  if (exists && text === String(height)) return;
  const alternative = exists ? `For block ${grouped(height)}, enter #${height}` : "No block has this height yet";
  throw new Error(`${quoted(text)} may be the start of a hash or an address: ${PARTIAL_ADVICE}. ${alternative}`);
}

async function byHash(hash) {
  const block = await findBlock(hash).catch((error) => {
    if (!isMissing(error)) throw error;
    return null;
  });
  if (block) return `#/block/${block.hash}`;
  const { status, replaced_by: replacement } = await node.call("synod_transaction", hash);
  if (status !== "unknown" || replacement) return `#/tx/${hash}`;
  throw new Error("this node has no transaction or block with this hash");
}

/** Fetches a block by its height, a tag such as `latest`, or its hash in either byte order. */
export async function findBlock(reference) {
  const isHeight = /^\d+$/.test(reference) || HEX_HEIGHT.test(reference);
  try {
    return await node.call("synod_block", isHeight ? Number(reference) : reference, false);
  } catch (error) {
    if (!isMissing(error) || !/^0x[0-9a-f]{64}$/i.test(reference)) throw error;
    return node.call("synod_block", reversed(reference), false).catch(() => Promise.reject(error));
  }
}

function isMissing(error) {
  return ["not_found", "pruned"].includes(error.code);
}

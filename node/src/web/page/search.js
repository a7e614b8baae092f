// Finds what a reader types: a height, a hash, an address or a name.

import { refreshNames } from "./contacts.js";
import { node } from "./live.js";
import { accountNamed } from "./names.js";
import { bare } from "./text.js";

const HEIGHT = /^\d[\d,. ]*$/;
const BLOCKS = ["latest", "safe", "settled", "genesis"];

/** Whether a text cannot be a name, because it means a block or an address, or looks like one. */
export function isReserved(text) {
  return HEIGHT.test(text) || BLOCKS.includes(text.toLowerCase()) || /^0x|^[0-9a-f]{40}$/i.test(text);
}

/** The address within this page. Throws with a sentence if there is nothing. */
export async function find(input) {
  const text = bare(input);
  if (HEIGHT.test(text)) return `#/block/${text.replace(/\D/g, "")}`;
  if (BLOCKS.includes(text.toLowerCase())) return `#/block/${text.toLowerCase()}`;
  const [digits] = /^(?:0x)?([0-9a-f]+)$/i.exec(text)?.slice(1) ?? [""];
  if (digits.length === 40) return `#/account/0x${digits}`;
  if (digits.length === 64) return byHash(`0x${digits.toLowerCase()}`);
  await refreshNames();
  const address = accountNamed(text);
  if (address) return `#/account/${address}`;
  throw new Error(
    text ? "nothing has this name, height, hash or address" : "type a height, a hash, an address or a name",
  );
}

async function byHash(hash) {
  const { status, replaced_by: other } = await node.call("synod_transaction", hash);
  if (status !== "unknown" || other) return `#/tx/${hash}`;
  const block = await blockOf(hash);
  if (block) return `#/block/${block.hash}`;
  throw new Error("no transaction and no block has this hash");
}

/** The block with this hash, also as Ethereum's tools write it: with its bytes in the other order. */
async function blockOf(hash) {
  const turned = `0x${hash.slice(2).match(/../g).reverse().join("")}`;
  for (const one of [hash, turned]) {
    const found = await node.call("synod_block", one, false).catch((refusal) => {
      if (refusal.code !== "not_found") throw refusal;
      return null;
    });
    if (found) return found;
  }
  return null;
}

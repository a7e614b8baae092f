// Finds the code that an address forwards to: the implementation of an EIP-1967 proxy, or the delegate of an
// EIP-7702 account.

import { addressIn } from "./keccak.js";
import { node } from "./live.js";
import { callContract } from "./tokens.js";

const IMPLEMENTATION_SLOT = "0x360894a13ba1a3210667c828492db98dca3e2076cc3735a920a3ca505d382bbc";
const BEACON_SLOT = "0xa3f0ad74e5423aebfd80d3ef4346578335a9a72aeaee59ff6cb3582b35133d50";
/** The selector of a beacon's `implementation()`. */
const IMPLEMENTATION = "0x5c60da1b";

/** Returns `{ code, delegate, implementation, beacon }` after a block. Addresses that do not apply are absent or null. */
export async function codeAt(address, block = "latest") {
  const { code } = await node.call("synod_code", address, block);
  if (code === "0x") return { code };
  if (/^0xef0100[0-9a-f]{40}$/.test(code)) return { code, delegate: addressIn(code) };

  const readSlot = async (slot) =>
    storedAddress((await node.call("synod_storage", address, slot, block)).value);
  const implementation = await readSlot(IMPLEMENTATION_SLOT);
  if (implementation) return { code, implementation };
  const beacon = await readSlot(BEACON_SLOT);
  if (!beacon) return { code };
  return { code, beacon, implementation: storedAddress(await callContract(beacon, IMPLEMENTATION, block)) };
}

/** The address in a 32-byte word, or `null` if the word is zero or holds something else. */
function storedAddress(word) {
  return /^0x0{24}[0-9a-f]{40}$/.test(word) && BigInt(word) !== 0n ? addressIn(word) : null;
}

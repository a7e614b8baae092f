// Looks a transaction up for a list, which must not end because one receipt is too long for an answer.

import { node } from "./live.js";

/** The ids of such transactions. The node is not asked for them again. */
const tooLong = new Set();

/** The answer of `synod_transaction`, or only the id. */
export async function lookUp(id) {
  try {
    return tooLong.has(id) ? { id } : await node.call("synod_transaction", id);
  } catch (error) {
    if (error.code !== "limit_exceeded") throw error;
    tooLong.add(id);
    return { id };
  }
}

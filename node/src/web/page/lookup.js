// Fetches transactions for lists. A receipt that exceeds the response limit must not break the whole list.

import { node } from "./live.js";

/** The IDs of transactions whose responses were too large. They are not requested again. */
const tooLong = new Set();

/** The result of `synod_transaction`, or only `{ id }` if the response is too large. */
export async function lookUp(id) {
  try {
    return tooLong.has(id) ? { id } : await node.call("synod_transaction", id);
  } catch (error) {
    if (error.code !== "limit_exceeded") throw error;
    tooLong.add(id);
    return { id };
  }
}

// The transactions that this browser has sent. The list survives a reload, so that a pending payment is not forgotten
// and sent again. It holds no outcomes, because those are always read from the node.

import { chain } from "./live.js";

/**
 * @typedef {object} SentTransaction
 * @property {string} id
 * @property {string} from
 * @property {string} to
 * @property {string} value In wei.
 * @property {string} digest A hash that is equal for transactions with the same parties, value and data.
 * @property {string} [functionName] The function that a contract call runs.
 */

const STORE = "synod.sent";
const MAX_KEPT = 25;

/**
 * Replaces the browser's storage after that has rejected a write.
 * @type {?SentTransaction[]}
 */
let unsaved = null;

/**
 * The latest transactions on this network, newest first.
 * @returns {SentTransaction[]}
 */
export function sentTransactions() {
  if (unsaved) return unsaved;
  try {
    const { genesis, transactions } = JSON.parse(localStorage.getItem(STORE) ?? "{}");
    return genesis === chain.status.genesis_hash ? transactions : [];
  } catch {
    return [];
  }
}

/** @param {SentTransaction} transaction */
export function recordSent(transaction) {
  // After a restore, the same payment can get the same id again.
  save([transaction, ...allExcept(transaction.id)].slice(0, MAX_KEPT));
}

/** @param {string} id */
export function forgetSent(id) {
  save(allExcept(id));
}

/** @param {string} id */
function allExcept(id) {
  return sentTransactions().filter((other) => other.id !== id);
}

/** @param {SentTransaction[]} transactions */
function save(transactions) {
  try {
    localStorage.setItem(STORE, JSON.stringify({ genesis: chain.status.genesis_hash, transactions }));
    unsaved = null;
  } catch {
    unsaved = transactions;
  }
}

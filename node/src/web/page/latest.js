// Finds the latest blocks and transactions for the home view, however many empty blocks follow them.

import { chain, node } from "./live.js";
import { look, record } from "./transactions.js";

/**
 * @typedef {{ hash: string, height: number, time: number, transactions: number }} Block
 * @typedef {{ highest: number, lowest: number }} EmptyRun Consecutive blocks without transactions.
 * @typedef {Map<string, object[]>} Records The records of each block's last transactions, newest first, by its hash.
 */

/** A block's row has one line, and a transaction's has two. */
const BLOCK_ROWS = 15;
const TRANSACTION_ROWS = 10;

/**
 * Returns the newest blocks that have transactions (`active`), and the rows of the block list. `prunedBelow` is the
 * node's oldest block if the search ended there, and otherwise 0.
 */
export async function latestBlocks() {
  /** @type {Block[]} */
  const recent = chain.blocks;
  const active = recent.filter((block) => block.transactions > 0).slice(0, BLOCK_ROWS);
  let tip = recent.at(0)?.height;
  let lowest = null;
  if (active.length < BLOCK_ROWS) {
    const page = await node.call("synod_active_blocks", BLOCK_ROWS - active.length, recent.at(-1)?.height);
    active.push(...page.blocks);
    tip ??= page.height;
    if (page.next_below === null) lowest = page.oldest_height;
  }
  // The latest block always has a row, which shows that the chain is growing.
  const listed = recent.at(0)?.transactions === 0 ? [recent[0], ...active] : active;
  const rows = withEmptyRuns(listed, tip ?? 0, lowest).map((row) => {
    const isSingle = "highest" in row && row.highest === row.lowest;
    return (isSingle && recent.find(({ height }) => height === row.highest)) || row;
  });
  return { active, rows: rows.slice(0, BLOCK_ROWS), prunedBelow: lowest > 1 ? lowest : 0 };
}

/**
 * Fills the gaps around `blocks` with runs of empty blocks.
 * @param {Block[]} blocks
 * @param {number} tip
 * @param {?number} lowest The height down to which the remaining blocks are known to be empty.
 */
function withEmptyRuns(blocks, tip, lowest) {
  /** @type {(Block | EmptyRun)[]} */
  const rows = [];
  let highest = tip;
  for (const block of blocks) {
    if (block.height < highest) rows.push({ highest, lowest: block.height + 1 });
    rows.push(block);
    highest = block.height - 1;
  }
  // The list leaves out the genesis block.
  if (lowest !== null && highest >= Math.max(lowest, 1)) rows.push({ highest, lowest: Math.max(lowest, 1) });
  return rows;
}

/**
 * The records of the latest transactions in `blocks`. Blocks in `known`, the previous result, are not read again.
 * @param {Block[]} blocks
 * @param {Records} known
 */
export async function latestTransactions(blocks, known) {
  /** @type {Records} */
  const records = new Map();
  let missing = TRANSACTION_ROWS;
  for (const block of blocks) {
    if (missing === 0) break;
    const count = Math.min(missing, block.transactions);
    const kept = known.get(block.hash) ?? [];
    records.set(block.hash, kept.length >= count ? kept.slice(0, count) : await lastRecords(block, count));
    missing -= count;
  }
  return records;
}

/**
 * @param {Block} block
 * @param {number} count
 */
async function lastRecords({ hash, time }, count) {
  const { transactions } = await node.call("synod_block", hash, false);
  const found = await look(transactions.slice(-count).reverse());
  return found.map((view) => record(view, time));
}

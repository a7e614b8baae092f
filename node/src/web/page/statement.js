// Builds the same account statement as `synod wallet history --csv`: oldest first, with the balance after each row.
//
// SYN balances are calculated backwards from the current balance, and must reach zero. Token balances are queried
// before and after each block with a transfer. Any difference that the transfers do not explain gets its own row.
//
// The file lacks the notes and names from payment lists, and the column `run`, because only the wallet stores them. The
// chain has only a MAC of a run's name, under the payer's key.

import { givenNames, localNames } from "./contacts.js";
import { download } from "./dom.js";
import { shifted } from "./format.js";
import { node } from "./live.js";
import { lookUp } from "./lookup.js";
import { nameOf } from "./names.js";
import { plain } from "./text.js";
import { balanceOf, markOf, tokenAt } from "./tokens.js";

const HEADER = "time,block,id,kind,address,name,asset,amount,fee,balance,note";
const PAGE = 1000;

/** Reads the whole history, and offers it as a file. `listeners` are those of `statement`. */
export async function saveStatement(address, listeners) {
  const text = await statement(address, listeners);
  // Excel needs a byte order mark for non-ASCII text, but many scripts mishandle it, so it is added only when needed.
  const mark = /\P{ASCII}/u.test(text) ? "\ufeff" : "";
  download(`${address}.csv`, new Blob([mark, text], { type: "text/csv" }));
}

/**
 * The statement as CSV. Throws if the history does not add up to the balance. `onProgress` gets the number of items so
 * far, and `onImmature` the immature rewards if the last balance includes any.
 */
export async function statement(holder, { onProgress, onImmature } = {}) {
  let page = await node.call("synod_history", holder, null, PAGE, "all");
  const { height, base_height: base } = page;
  const { balance, immature } = await node.call("synod_account", holder, height);
  let rest = BigInt(balance) + BigInt(immature);
  const rows = [];
  for (;;) {
    for (const item of page.items) {
      const { amount, fee } = change(item, holder);
      rows.push({ ...item, amount, fee, after: item.token ? null : rest });
      if (!item.token) rest += fee - amount;
    }
    onProgress?.(rows.length);
    if (page.next_cursor === null) break;
    page = await node.call("synod_history", holder, page.next_cursor, PAGE, "all");
  }
  if (rest !== 0n)
    throw new Error(
      "the node's history does not add up to the balance, so the statement was not created; try again",
    );
  rows.reverse();
  // A wrapped coin can be held without any transfer, so every named address is queried too.
  const tokens = new Map([...givenNames(), ...localNames()].map(([, named]) => [named.toLowerCase(), []]));
  for (const row of rows.filter(({ token }) => token)) {
    const key = row.token.toLowerCase();
    if (!tokens.has(key)) tokens.set(key, []);
    tokens.get(key).push(row);
  }
  const times = new Map(rows.map((row) => [row.height, row.time]));
  for (const key of [...tokens.keys()].sort())
    for (const row of await differences(key, tokens.get(key), holder, [base, height]))
      rows.push({ ...row, time: times.get(row.height) ?? (await node.call("synod_block", row.height)).time });
  rows.sort((one, other) => one.height - other.height);
  const lines = [HEADER];
  for (const row of rows) lines.push(await line(row, holder, base));
  if (immature !== "0") onImmature?.(immature);
  return `${lines.join("\n")}\n`;
}

/** Sets the balance after each transfer of one token, and returns rows for the unexplained differences. */
async function differences(address, transfers, holder, [base, tip]) {
  const { token = address, height: first = Infinity } = transfers[0] ?? {};
  const heights = [...new Set([base, ...transfers.flatMap(({ height }) => [height - 1, height]), tip])];
  heights.sort((one, other) => one - other);
  const asked = heights.map((height) => balanceOf(token, holder, height, height < first ? 0n : null));
  const [balances, rows] = [await Promise.all(asked), []];
  let [sum, next, isOpened] = [0n, 0, base === 0];
  for (const [index, height] of heights.entries()) {
    const [after, block] = [balances[index], []];
    for (; transfers[next]?.height <= height; next += 1) {
      sum += transfers[next].amount;
      block.push([transfers[next], sum]);
    }
    if (after === null) continue;
    // Without the state of a pruned node's first block, the first difference is the opening balance.
    const place = isOpened ? { height, after } : { height: base, after: balances[heights.indexOf(base)] };
    const kind = place.height === base ? "opening" : "adjustment";
    isOpened = true;
    // The position of a difference within its block is unknown, so that block's transfers get no balances.
    if (after !== sum) rows.push({ kind, token, succeeded: true, amount: after - sum, fee: 0n, ...place });
    else for (const [row, balance] of block) row.after = balance < 0n ? null : balance;
    sum = after;
  }
  return rows;
}

/** The signed amount of the item's asset, and the fee that the holder paid. */
function change({ kind, token, sender, to, value, fee, succeeded }, holder) {
  const moved = !succeeded ? 0n : kind === "nft" ? 1n : BigInt(value);
  const amount = (to === holder ? moved : 0n) - (sender === holder ? moved : 0n);
  return { amount, fee: sender === holder && !token ? BigInt(fee) : 0n };
}

async function line(row, holder, base) {
  const { time, height, id, kind, succeeded, amount, fee, after } = row;
  const token = row.token && (await tokenAt(row.token));
  const places = kind === "nft" ? 0 : (token?.decimals ?? 18);
  const other = await otherSide(row, holder);
  const why =
    base > 0 ? `the node has pruned the blocks up to ${base}` : "the token's transfers do not explain it";
  const notes = {
    opening: `opening balance: ${why}`,
    adjustment: "a change up to this block that no transfer explains",
  };
  return [
    new Date(time).toISOString().replace(/\.\d+Z$/, "Z"),
    height,
    id ?? "",
    succeeded ? (kind ?? "transaction") : "failed",
    other ?? "",
    cell((other && nameOf(other)) ?? ""),
    cell(token ? asset(row, token) : "SYN"),
    number(amount, places),
    number(fee, 18),
    after === null ? "" : number(after, places),
    notes[kind] ?? (await markOf(row, holder)) ?? "",
  ].join(",");
}

async function otherSide({ kind, id, sender, to, succeeded }, holder) {
  if (sender !== holder) return sender;
  const isCreation = !kind && to === null && succeeded;
  return isCreation ? (await lookUp(id)).receipt?.created : to;
}

/** The asset column. A token's symbol is untrusted, so it follows the assigned name or the address. */
function asset({ kind, value }, { address, symbol }) {
  const name = nameOf(address) ?? address;
  return kind === "nft" ? `${name} #${value}` : `${name} (${plain(symbol, 50) || "token"})`;
}

function number(integer, places) {
  return shifted(integer, places).replaceAll(",", "").replace("−", "-");
}

/** Escapes a CSV cell, so that a spreadsheet neither splits it nor reads it as a formula or a number. */
export function cell(raw) {
  const text = plain(raw);
  const isComputed = /^\s*[=+\-@＝＋－＠]/.test(text) || (/\d/.test(text) && !/[^\P{L}eE]/u.test(text));
  const safe = isComputed ? `'${text}` : text;
  return /[,;"]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

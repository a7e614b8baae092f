// An account's statement, as `synod wallet history --csv` writes it: oldest first, with the balance after each row.
//
// The balances are counted back from the present ones. The coins must end at zero, or there is no statement. The rest
// of a token becomes an opening row, and its balances are left empty if they cannot be true.

import { download } from "./dom.js";
import { shifted } from "./format.js";
import { node } from "./live.js";
import { nameOf } from "./names.js";
import { plain } from "./text.js";
import { balanceOf, tokenAt } from "./tokens.js";

const HEADER = "time,block,id,kind,address,name,asset,amount,fee,balance,note";
const PAGE = 1000;

/** Reads the whole history, and offers it as a file. `progress` gets the number of items so far. */
export async function saveStatement(address, progress) {
  const text = await statement(address, progress);
  // Excel needs the byte order mark to read UTF-8.
  download(`${address}.csv`, new Blob(["\ufeff", text], { type: "text/csv" }));
}

/** The statement's text. Throws with a sentence if the history does not add up. */
export async function statement(holder, progress = () => {}) {
  let page = await node.call("synod_history", holder, null, PAGE, "all");
  const { height, base_height: base } = page;
  const { balance, immature } = await node.call("synod_account", holder, height);
  /** By token, or `undefined` for the coin: the balance before the rows so far, or `null` if it cannot be true. */
  const rest = new Map([[undefined, BigInt(balance) + BigInt(immature)]]);
  const rows = [];
  for (;;) {
    for (const item of page.items) {
      if (!rest.has(item.token)) rest.set(item.token, await balanceOf(item.token, holder, height));
      const [after, { amount, fee }] = [rest.get(item.token), change(item, holder)];
      rest.set(item.token, after === null || after + fee < amount ? null : after + fee - amount);
      rows.push({ ...item, amount, fee, after });
    }
    progress(rows.length);
    if (page.next_cursor === null) break;
    page = await node.call("synod_history", holder, page.next_cursor, PAGE, "all");
  }
  if (rest.get(undefined) !== 0n)
    throw new Error("the node's history does not add up to the balance, so there is no statement; try again");
  rows.reverse();
  const opening = ([token, amount]) => {
    const { time, height: first } = rows[0];
    return { kind: "opening", token, time, height: first, succeeded: true, amount, fee: 0n, after: amount };
  };
  const place = ["opening", "genesis"].includes(rows[0]?.kind) ? 1 : 0;
  rows.splice(place, 0, ...[...rest].filter(([, amount]) => amount).map(opening));
  const lines = [HEADER];
  for (const row of rows)
    lines.push(await line(rest.get(row.token) === null ? { ...row, after: null } : row, holder, base));
  return `${lines.join("\n")}\n`;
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
    kind === "opening" ? `opening balance: ${why}` : "",
  ].join(",");
}

async function otherSide({ kind, id, sender, to, succeeded }, holder) {
  if (sender !== holder) return sender;
  const isCreation = !kind && to === null && succeeded;
  return isCreation ? (await node.call("synod_transaction", id)).receipt?.created : to;
}

/** A token's own words never come first. */
function asset({ kind, value }, { address, symbol }) {
  const name = nameOf(address) ?? address;
  return kind === "nft" ? `${name} #${value}` : `${name} (${plain(symbol, 50) || "token"})`;
}

function number(integer, places) {
  return shifted(integer, places).replaceAll(",", "").replace("−", "-");
}

/** A text that a spreadsheet takes neither for a formula nor for a number, and splits at no separator. */
export function cell(raw) {
  const text = plain(raw);
  const isComputed = /^\s*[=+\-@＝＋－＠]/.test(text) || (/\d/.test(text) && !/[^\P{L}eE]/u.test(text));
  const safe = isComputed ? `'${text}` : text;
  return /[,;"]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

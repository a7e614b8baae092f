// Lists of transactions. Each row has two lines, and fits a phone.

import { prepareDecoding } from "./catalogue.js";
import { make, sentence } from "./dom.js";
import { short } from "./format.js";
import { readCall } from "./interfaces.js";
import { lookUp } from "./lookup.js";
import { account, block, money } from "./names.js";
import { plain } from "./text.js";
import { since } from "./time.js";
import { tokenAmount } from "./tokens.js";
import { contractDuring } from "./trace.js";

/** The label shown in place of the sender, for history items that have none. */
const SOURCES = {
  reward: "mining reward",
  tips: "tips",
  minted: "minted",
  genesis: "genesis",
  opening: "opening balance",
};

/** Fetches the transactions and their receipts and the contracts that they call, in the order of `ids`. */
export async function look(ids) {
  const found = await Promise.all(ids.map(lookUp));
  const calls = found.filter(({ transaction }) => transaction?.data.length > 2);
  await prepareDecoding(
    calls.map(({ transaction: { to, data }, receipt }) => ({
      address: to ?? receipt?.created,
      data: to && data,
    })),
  );
  const withContract = async (view) => {
    const to = calls.includes(view) && view.transaction.to;
    return to ? { ...view, contract: await contractDuring(to, view) } : view;
  };
  return Promise.all(found.map(withContract));
}

/** Converts a result of `look` to the record that `row` displays. */
export function record({ id, status, transaction, receipt, height, contract }, time) {
  const { sender, to, value, data } = transaction ?? {};
  return {
    id,
    sender,
    to,
    value,
    data,
    time,
    height,
    contract,
    created: receipt?.created,
    failed: receipt?.succeeded === false,
    waits: status === "pending",
  };
}

/** The name of the function that a transaction calls, "new contract", or `null` for a plain payment. */
export function deed({ to, data, contract }) {
  if (to === null) return "new contract";
  if (!data || data === "0x") return null;
  if (contract?.precompile) return contract.precompile;
  return plain(readCall(to, data, contract)?.name ?? `call ${data.slice(0, 10)}`, 40);
}

/** One row of a list. In an account's history, `of` is that account, and amounts are signed from its point of view. */
export function row(transaction, of) {
  const { id, sender, to, created, value, failed, waits, reason, height, time } = transaction;
  const { kind, token, mark, contract } = transaction;
  if (value === undefined) {
    const named = make("span", { class: "code", title: id }, short(id));
    return make("li", { class: "row" }, named, make("span", { class: "quiet" }, "details unavailable"));
  }
  const isOut = of && sender && isSame(sender, of);
  const isNothing = kind !== "nft" && BigInt(value) === 0n;
  const sign = !of || isNothing || (isOut && to && isSame(to, of)) ? "" : isOut ? "−" : "+";
  const target = to ?? created;
  const doing = kind === "contract" ? "internal transfer (unverified)" : !kind && deed(transaction);
  // For a call without value, the function name is more useful than "0 SYN".
  const isCall = doing && value === "0";
  return make(
    "li",
    { class: failed ? "row failed" : waits ? "row waits" : "row" },
    make(
      "span",
      { class: "parties" },
      sender ? party(sender, token && "minted") : (SOURCES[kind] ?? "unknown"),
      make("span", { class: "quiet", "aria-label": "to" }, " → "),
      target ? party(target, token && "burnt", contract) : kind ? "unknown" : "new contract",
    ),
    make(
      "span",
      { class: isCall ? "deed sum" : sign === "+" ? "sum in" : "sum" },
      isCall ? doing : [sign, amount(transaction)],
    ),
    make(
      "span",
      { class: "quiet" },
      id && make("a", { href: `#/tx/${id}`, class: "code", title: id }, short(id)),
      doing && !isCall && make("span", { class: "deed" }, doing),
      failed && make("span", { class: "bad" }, "failed"),
    ),
    make(
      "span",
      { class: "quiet when" },
      height ? ["block ", block(height)] : waits && "pending",
      time && [height ? " · " : "", since(time)],
    ),
    mark && make("span", { class: "bad reason" }, mark),
    reason && make("span", { class: "quiet reason" }, sentence(reason)),
  );
}

/** A link to a sender or recipient. For tokens, the zero address is shown as "minted" or "burnt". */
function party(address, instead, contract) {
  return instead && BigInt(address) === 0n ? instead : account(address, contract);
}

function amount({ kind, token, value }) {
  if (kind === "nft")
    return [`#${short(value)}`, make("span", { class: "quiet token" }, " of ", account(token.address))];
  return token ? tokenAmount(token, value) : money(value);
}

function isSame(one, other) {
  return one.toLowerCase() === other.toLowerCase();
}

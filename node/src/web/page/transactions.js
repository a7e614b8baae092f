// Lists of transactions. Each row has two lines, and fits a phone.

import { make, sentence } from "./dom.js";
import { short } from "./format.js";
import { readCall } from "./interfaces.js";
import { lookUp } from "./lookup.js";
import { account, block, money } from "./names.js";
import { plain } from "./text.js";
import { since } from "./time.js";
import { tokenAmount } from "./tokens.js";

/** The source of each kind of item in a history that has no sender. */
const SOURCES = { reward: "mining reward", tips: "tips", minted: "minted", genesis: "the genesis", opening: "opening balance" };

/** What these transactions are and what became of them, in the same order. */
export function look(ids) {
  return Promise.all(ids.map(lookUp));
}

/** The record of a row, from what `synod_transaction` says. */
export function record({ id, status, transaction, receipt, height }, time) {
  const { sender, to, value, data } = transaction ?? {};
  return {
    id,
    sender,
    to,
    value,
    data,
    time,
    height,
    created: receipt?.created,
    failed: receipt?.succeeded === false,
    waits: status === "pending",
  };
}

/** The name of what a transaction does, if it is more than a payment. */
export function deed({ to, data }) {
  if (to === null) return "new contract";
  if (!data || data === "0x") return null;
  return plain(readCall(to, data)?.name ?? `call ${data.slice(0, 10)}`, 40);
}

/** A row. `of` is the account whose history this is: its payments carry a sign, and may be of other kinds. */
export function row(transaction, of) {
  const { id, sender, to, created, value, failed, waits, reason, height, time } = transaction;
  const { kind, token, mark } = transaction;
  if (value === undefined) {
    const named = make("span", { class: "code", title: id }, short(id));
    return make("li", { class: "row" }, named, make("span", { class: "quiet" }, "cannot be shown here"));
  }
  const isOut = of && sender && isSame(sender, of);
  const isNothing = kind !== "nft" && BigInt(value) === 0n;
  const sign = !of || isNothing || (isOut && to && isSame(to, of)) ? "" : isOut ? "−" : "+";
  const target = to ?? created;
  const doing = kind === "contract" ? "inside a transaction" : !kind && deed(transaction);
  // A call without money says more with its name than with 0 SYN.
  const isCall = doing && value === "0";
  return make(
    "li",
    { class: failed ? "row failed" : waits ? "row waits" : "row" },
    make(
      "span",
      { class: "parties" },
      sender ? party(sender, token && "minted") : (SOURCES[kind] ?? "unknown"),
      make("span", { class: "quiet", "aria-label": "to" }, " → "),
      target ? party(target, token && "burned") : kind ? "unknown" : "new contract",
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
      height ? ["block ", block(height)] : waits && "waiting",
      time && [" · ", since(time)],
    ),
    mark && make("span", { class: "bad reason" }, mark),
    reason && make("span", { class: "quiet reason" }, sentence(reason)),
  );
}

/** Tokens come from the zero address when they are made, and go there when they are destroyed. */
function party(address, instead) {
  return instead && BigInt(address) === 0n ? instead : account(address);
}

function amount({ kind, token, value }) {
  if (kind === "nft")
    return [`#${short(value)}`, make("span", { class: "quiet token" }, " of ", account(token.address))];
  return token ? tokenAmount(token, value) : money(value);
}

function isSame(one, other) {
  return one.toLowerCase() === other.toLowerCase();
}

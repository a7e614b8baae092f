// The summary rows for a transaction's inner payments and `console.log` messages. Both come from the node's trace,
// which no proof covers.

import { make } from "./dom.js";
import { counted, exact } from "./format.js";
import { account, money } from "./names.js";
import { plain } from "./text.js";

/**
 * @typedef {object} Trace The fields of `synod_trace` that the rows need.
 * @property {{ from: string, to: string, value: string }[]} inner_payments
 * @property {{ message: string, undone: boolean }[]} console_logs
 * @property {boolean} succeeded
 * @property {number} omitted
 * @property {boolean} lacks_data
 */

/** How many payments, and how many messages, a transaction's summary shows. */
const MAX_SHOWN = 20;

/** @param {Trace | Error} trace */
export function effectFacts(trace) {
  if (trace instanceof Error) return [incomplete(trace.message)];
  return [
    list("Inner payments", "more payment", trace.inner_payments, ({ from, to, value }) => [
      money(value, exact),
      " from ",
      account(from),
      " to ",
      account(to),
    ]),
    list("console.log", "more message", trace.console_logs, (logged) => consoleMessage(logged, trace)),
    (trace.omitted > 0 || trace.lacks_data) && incomplete("the trace reached its size limit"),
  ];
}

/**
 * A message of a failed transaction is not marked, because everything was undone.
 * @param {Trace["console_logs"][number]} logged
 * @param {Trace} trace
 */
export function consoleMessage({ message, undone }, { succeeded }) {
  const text = make("bdi", { class: "code raw" }, plain(message, 2000));
  return [text, succeeded && undone && make("span", { class: "quiet" }, " (undone)")];
}

/**
 * @template T
 * @param {string} label
 * @param {string} noun
 * @param {T[]} items
 * @param {(item: T) => unknown} describe
 */
function list(label, noun, items, describe) {
  if (items.length === 0) return null;
  const omitted = items.length - MAX_SHOWN;
  return [
    label,
    make(
      "ul",
      null,
      items.slice(0, MAX_SHOWN).map((item) => make("li", null, describe(item))),
      omitted > 0 && make("li", { class: "quiet" }, `and ${counted(omitted, noun)}, listed under Calls`),
      make("li", { class: "quiet" }, "unverified: no proof covers the node's trace"),
    ),
  ];
}

/** @param {string} reason */
function incomplete(reason) {
  const text = `inner payments and console.log may be missing: ${plain(reason)}`;
  return ["Trace", make("span", { class: "quiet" }, text)];
}

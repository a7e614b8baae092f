// The call tree of a transaction. Its contracts are looked up when the user opens the tree.

import { prepareDecoding } from "./catalogue.js";
import { make, problem, refill } from "./dom.js";
import { consoleMessage } from "./effects.js";
import { callTarget, failureReason } from "./failure.js";
import { counted, grouped } from "./format.js";
import { readCall } from "./interfaces.js";
import { account, money, reading } from "./names.js";

/** `trace` is an error if the node could not trace the transaction. */
export function callTree(trace) {
  const tree = make("div");
  async function load({ target }) {
    if (!target.open || tree.querySelector("ol")) return;
    if (trace instanceof Error) return refill(tree, problem(trace));
    const { calls, omitted, height } = trace;
    const inputs = calls.map(({ code_address: address, input }) => ({ address, data: input }));
    const errors = calls.filter((call) => !call.succeeded).map(({ output }) => ({ data: output }));
    await prepareDecoding([...errors, ...inputs], height);
    const messages = new Map(trace.console_logs.map((logged) => [logged.call, logged]));
    const rows = calls.map((call, index) => {
      const row = messages.has(index) && !movesValue(call) ? consoleRow(messages.get(index)) : callRow(call);
      row.style.marginInlineStart = `${Math.min(call.depth, 12) * 1.2}em`;
      return row;
    });
    refill(tree, make("ol", { class: "calls" }, rows), omitted > 0 && `and ${counted(omitted, "more call")}`);
  }
  return make(
    "section",
    null,
    make("h2", null, "Calls"),
    make("details", { ontoggle: load }, make("summary", null, "Show the call tree"), tree),
  );
}

function callRow(call) {
  const { depth, kind, caller, code_address: code, value, input, gas_used: gas, succeeded } = call;
  const hasSelector = !kind.startsWith("create") && input !== "0x";
  const decoded = hasSelector && readCall(code, input);
  return make(
    "li",
    { class: call.undone && "undone" },
    make("span", { class: "quiet" }, kind.replaceAll("_", " "), " "),
    depth === 0 && [account(caller), " → "],
    callTarget(call),
    " ",
    decoded ? reading(decoded) : hasSelector && make("span", { class: "code" }, input.slice(0, 10)),
    movesValue(call) && [" with ", money(value)],
    call.self_destructed_to && [
      "; self-destruct, sending ",
      money(call.self_destructed_value),
      " to ",
      account(call.self_destructed_to),
    ],
    call.undone && make("span", { class: "bad" }, " (undone)"),
    make("span", { class: "quiet" }, ` ${grouped(gas)} gas`),
    call.no_code && noCodeWarning(),
    !succeeded && make("div", { class: "bad" }, "✗ ", reasonOrRevert(call)),
  );
}

function consoleRow(message) {
  return make(
    "li",
    null,
    make("span", { class: "quiet" }, "console.log (unverified): "),
    consoleMessage(message),
  );
}

export function noCodeWarning() {
  return make("div", { class: "bad" }, "the address has no code, so no function ran");
}

/** A delegate call only repeats the value that its caller received. */
function movesValue({ kind, value }) {
  return value !== "0" && ["call", "create", "create2"].includes(kind);
}

function reasonOrRevert(call) {
  return call.reason || call.output !== "0x" ? failureReason(call.code_address, call) : "reverted";
}

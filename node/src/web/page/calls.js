// The call tree of a transaction. The node executes the transaction again when the user opens the tree.

import { make, problem, refill } from "./dom.js";
import { callTarget, failureReason } from "./failure.js";
import { counted, grouped } from "./format.js";
import { readCall } from "./interfaces.js";
import { node } from "./live.js";
import { account, money, reading } from "./names.js";

export function callTree(id) {
  const tree = make("div");
  async function load({ target }) {
    if (!target.open || tree.querySelector("ol")) return;
    try {
      const { calls, omitted } = await node.call("synod_trace", id);
      refill(
        tree,
        make("ol", { class: "calls" }, calls.map(callRow)),
        omitted > 0 && `and ${counted(omitted, "more call")}`,
      );
    } catch (error) {
      refill(tree, problem(error));
    }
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
  const row = make(
    "li",
    null,
    make("span", { class: "quiet" }, kind.replaceAll("_", " "), " "),
    depth === 0 && [account(caller), " → "],
    callTarget(call),
    " ",
    decoded ? reading(decoded) : hasSelector && make("span", { class: "code" }, input.slice(0, 10)),
    value !== "0" && [" with ", money(value)],
    make("span", { class: "quiet" }, ` ${grouped(gas)} gas`),
    !succeeded && make("div", { class: "bad" }, "✗ ", reasonOrRevert(call)),
  );
  row.style.marginInlineStart = `${Math.min(depth, 12) * 1.2}em`;
  return row;
}

function reasonOrRevert(call) {
  return call.reason || call.output !== "0x" ? failureReason(call.code_address, call) : "reverted";
}

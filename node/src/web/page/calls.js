// The call tree of a transaction. Its contracts are looked up when the tree opens, which it does by itself for a
// failed transaction. Each row is one short line, and has the addresses and the whole values under "details".
//
// The tree is a flat list of indented rows, because calls can nest deeper than a browser can nest elements.

import { prepareDecoding } from "./catalogue.js";
import { expandable, facts, make, problem, rawBytes, refill, sync, write } from "./dom.js";
import { consoleMessage } from "./effects.js";
import { event } from "./events.js";
import { callTarget, failureReason } from "./failure.js";
import { byteLength, counted, grouped } from "./format.js";
import { readCall, readResults } from "./interfaces.js";
import { account, briefAccount, money } from "./names.js";
import { codeOf, stepsOf } from "./trace.js";
import { briefBytes, briefReading, briefResults, valueTable } from "./values.js";

/** How many rows are added at a time. A browser would take minutes to lay out the largest traces. */
const PAGE = 500;
/** The depths beyond which a phone, and a wide screen, have no room to indent. Deeper rows state their depth. */
const MAX_INDENTED_ON_PHONE = 8;
const MAX_INDENTED = 16;

/** `trace` is an error if the node could not trace the transaction. */
export function callTree(trace) {
  const tree = make("div");
  async function load({ target }) {
    if (!target.open || tree.hasChildNodes()) return;
    if (trace instanceof Error) return refill(tree, problem(trace));
    refill(tree, make("p", { class: "loading" }, "Loading…"));
    refill(
      tree,
      make("p", { class: "quiet" }, "Unverified: no proof covers the node's trace."),
      foldingList(await rowsOf(trace)),
      trace.omitted > 0 &&
        make("p", { class: "quiet" }, `The trace omits ${counted(trace.omitted, "more call")}.`),
    );
  }
  const open = !(trace instanceof Error) && !trace.succeeded;
  return make(
    "section",
    null,
    make("h2", null, "Calls"),
    make("details", { ontoggle: load, open }, make("summary", null, "Show the call tree"), tree),
  );
}

export function noCodeWarning() {
  return make("div", { class: "bad" }, "the address has no code, so no function ran");
}

/** A row `{ depth, content, isStatic, isUndone }` for each step of a trace. `content` builds its elements. */
async function rowsOf(trace) {
  const { calls, height } = trace;
  const inputs = calls.map((call) => ({ ...codeOf(call), data: hasSelector(call) ? call.input : null }));
  const errors = calls.filter((call) => !call.succeeded).map(({ output }) => ({ data: output }));
  const topics = calls.flatMap((call) => call.logs).map((log) => ({ topics: log.topics }));
  const [contracts] = await Promise.all(
    [inputs, errors, topics].map((items) => prepareDecoding(items, height)),
  );
  const messages = new Map(trace.console_logs.map((logged) => [logged.call, logged]));
  const isStatic = hideableCalls(calls, messages);
  const lastSubcalls = new Map(calls.map((call) => [call.parent, call]));

  function content({ kind, index, log }) {
    const call = calls[index];
    // A failed transaction is undone as a whole, so marking each of its rows would only hide the error.
    const mark = trace.succeeded && call.undone && make("span", { class: "bad" }, " (undone)");
    if (kind === "log")
      return [make("span", { class: "event" }, "event "), event(log, contracts[index], mark, briefReading)];
    if (kind === "self-destruct") return [selfDestruct(call), mark];
    if (kind === "failure") return make("span", { class: "bad" }, "✗\u00a0", failure(call, contracts[index]));
    if (messages.has(index) && !movesValue(call)) return consoleLine(messages.get(index), trace);
    return [callLine(call, contracts[index], mark), call.no_code && noCodeWarning()];
  }
  // An error has one row, at the call in which it began.
  const isRepeated = ({ kind, index }) => kind === "failure" && passesOn(calls[index], lastSubcalls.get(index));
  const steps = stepsOf(trace).filter((step) => !isRepeated(step));
  return steps.map((step) => ({
    depth: calls[step.index].depth + (step.kind === "call" ? 0 : 1),
    content: () => content(step),
    isStatic: isStatic[step.index],
    isUndone: calls[step.index].undone,
  }));
}

/** Marks the static calls and their subcalls, except those that lead to a failure or to a `console.log`. */
function hideableCalls(calls, messages) {
  const isStatic = [];
  for (const call of calls) isStatic.push(call.kind === "static_call" || isStatic[call.parent] === true);
  for (let index = calls.length - 1; index > 0; index -= 1) {
    const { succeeded, no_code: hasNoCode, parent } = calls[index];
    if (!succeeded || hasNoCode || messages.has(index)) isStatic[index] = false;
    if (!isStatic[index]) isStatic[parent] = false;
  }
  return isStatic;
}

/** The list of rows, with the controls that fold calls and hide static calls. */
function foldingList(rows) {
  const hideStatic = make("input", { type: "checkbox", onchange: update });
  const more = make("button", { type: "button", onclick: extend });
  const list = make("ol", { class: "calls" });
  const foldedRows = new Set();
  let limit = PAGE;

  function item(index) {
    const { depth, content, isUndone } = rows[index];
    const element = make(
      "li",
      { class: isUndone && "undone", "aria-level": depth + 1 },
      rows[index + 1]?.depth > depth && foldButton(index),
      depth > MAX_INDENTED_ON_PHONE &&
        make("span", { class: depth > MAX_INDENTED ? "quiet" : "quiet on-phone" }, `depth ${depth}: `),
      content(),
    );
    element.style.setProperty("--depth", depth);
    return element;
  }

  function foldButton(index) {
    const label = "Subcalls and events";
    const button = make("button", {
      type: "button",
      class: "fold",
      "aria-label": label,
      "aria-expanded": String(!foldedRows.has(index)),
    });
    button.addEventListener("click", () => {
      const wasFolded = foldedRows.delete(index);
      if (!wasFolded) foldedRows.add(index);
      button.setAttribute("aria-expanded", wasFolded);
      update();
    });
    return button;
  }

  function update() {
    const visible = [];
    let deepestShown = Infinity;
    rows.forEach(({ depth, isStatic }, index) => {
      if (depth > deepestShown) return;
      deepestShown = foldedRows.has(index) ? depth : Infinity;
      if (!(isStatic && hideStatic.checked)) visible.push(index);
    });
    sync(list, visible.slice(0, limit), (index) => index, item);
    more.hidden = visible.length <= limit;
    write(more, `Show more (${counted(visible.length - limit, "row")} left)`);
  }

  function extend() {
    limit += PAGE;
    update();
  }

  update();
  const staticCount = rows.filter((row) => row.isStatic).length;
  const option = make(
    "label",
    { class: "option" },
    hideStatic,
    `Hide static calls (${grouped(staticCount)})`,
  );
  return [staticCount > 0 && option, list, more];
}

function callLine(call, contract, mark) {
  const { kind, code_address: code, value, input, output, gas_used: gas, succeeded } = call;
  const decoded = hasSelector(call) ? readCall(code, input, contract) : null;
  const results = succeeded && decoded ? readResults(decoded, output) : null;
  // A creation returns the new contract's code.
  const hasResult = succeeded && output !== "0x" && !isCreation(call);
  const line = [
    make("span", { class: "quiet" }, kind.replaceAll("_", " "), " "),
    briefAccount(code, contract),
    " ",
    decoded ? briefReading(decoded) : !isCreation(call) && input !== "0x" && briefBytes(input),
    movesValue(call) && [" with ", money(value)],
    hasResult &&
      make(
        "span",
        { class: "result" },
        make("span", { class: "quiet" }, " returns "),
        results?.length > 0 ? briefResults(results) : briefBytes(output),
      ),
    mark,
    make("span", { class: "quiet gas" }, ` · ${grouped(gas)} gas`),
  ];
  return expandable(line, () => callDetails(call, contract, decoded, results));
}

function callDetails(call, contract, decoded, results) {
  const titled = (title, values) =>
    values?.length > 0 && [make("h3", null, title), valueTable(title, values)];
  return [
    facts([
      ["From", account(call.caller, null)],
      ["To", callTarget(call, contract)],
      ["Gas", grouped(call.gas_used)],
    ]),
    titled("Arguments", decoded?.values),
    titled("Return values", results),
    call.input !== "0x" && rawBytes(isCreation(call) ? "Init code" : "Raw input", call.input),
    call.output !== "0x" && rawBytes(call.succeeded ? "Raw output" : "Revert data", call.output),
  ];
}

function selfDestruct(call) {
  const { self_destructed_value: value, self_destructed_to: beneficiary } = call;
  return ["self-destruct, sending ", money(value), " to ", account(beneficiary)];
}

function consoleLine(message, trace) {
  return [make("span", { class: "quiet" }, "console.log (unverified): "), consoleMessage(message, trace)];
}

function isCreation({ kind }) {
  return kind.startsWith("create");
}

function hasSelector(call) {
  return !isCreation(call) && !call.precompile && byteLength(call.input) >= 4;
}

/** A delegate call only repeats the value that its caller received. */
function movesValue({ kind, value }) {
  return value !== "0" && ["call", "create", "create2"].includes(kind);
}

/** True if a failed call has only passed on the error of its last subcall. */
function passesOn(call, lastSubcall) {
  return call.output !== "0x" && lastSubcall?.succeeded === false && lastSubcall.output === call.output;
}

function failure(call, contract) {
  if (!call.reason && call.output === "0x") return "reverted";
  return failureReason(call.code_address, call, contract);
}

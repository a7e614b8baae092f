// Forms that call a contract's functions. Functions that change state are sent from a funded test account if the
// explorer may send, and are simulated otherwise.

import { toHex } from "./bytes.js";
import { refreshNames } from "./contacts.js";
import { derive } from "./derive.js";
import { liveWarnings, make, problem, replace } from "./dom.js";
import { address as parseAddress, encode } from "./encode.js";
import { callFailure } from "./failure.js";
import { readOutput, selector, signature } from "./interfaces.js";
import { node } from "./live.js";
import { account, accountNamed, block, transaction } from "./names.js";
import { amount } from "./numbers.js";
import { mayPay } from "./pay.js";
import { payer, sendOnSubmit, sendingFailure, showOutcome } from "./sending.js";
import { shapeOf, typeName } from "./shape.js";
import { plain } from "./text.js";
import { wholeTokens } from "./tokens.js";
import { shown } from "./values.js";

/** The ERC-20 functions that return an amount of tokens. */
const AMOUNT_FUNCTIONS = ["totalSupply()", "balanceOf(address)", "allowance(address,address)"];

/** A form for each function in `entries`. `token` is `null` unless the contract is a token. */
export function functions(address, entries, token, signal) {
  const formOf = (entry) => form(address, entry, token, signal);
  const reads = entries.filter((entry) => entry.reads).map(formOf);
  const writes = entries.filter((entry) => !entry.reads).map(formOf);
  return make(
    "div",
    { class: "functions" },
    reads.length > 0 && make("h3", null, "Read"),
    reads,
    writes.length > 0 && make("h3", null, "Write"),
    writes,
  );
}

/** What a field expects. A struct's members are named, because their order matters. */
function placeholder(shape) {
  if (shape.kind !== "tuple") return typeName(shape);
  return `(${shape.parts.map((part) => part.name || placeholder(part)).join(", ")})`;
}

/** The field for the sender of a simulated call, which can be any account. */
function callerField() {
  return make("input", {
    name: "from",
    placeholder: "a name or an address; the zero address if empty",
    spellcheck: "false",
    autocapitalize: "off",
    autocomplete: "off",
  });
}

function form(address, entry, token, signal) {
  const answer = make("div", { class: "answer", role: "status" });
  const outcome = make("div", { class: "outcome", role: "status" });
  const shapes = entry.inputs.map(shapeOf);
  const inputs = shapes.map((shape) =>
    make("input", {
      name: "argument",
      placeholder: plain(placeholder(shape), 400),
      spellcheck: "false",
      autocapitalize: "off",
      autocomplete: "off",
    }),
  );
  const labels = shapes.map((shape, at) =>
    make("label", null, plain(shape.name || `argument ${at + 1}`, 40), inputs[at]),
  );
  const sends = !entry.reads && mayPay();
  const money =
    sends && entry.pays
      ? make("input", { name: "amount", value: "0", autocapitalize: "off", autocomplete: "off" })
      : null;
  const button = make("button", { class: "main" }, sends ? "Send" : entry.reads ? "Read" : "Simulate");
  const call = make(
    "form",
    { class: "form" },
    labels,
    make("label", null, "From", sends ? payer() : callerField()),
    money && make("label", null, "Amount in SYN", money),
    button,
    answer,
    outcome,
  );
  /** Ends the updates of the result that the form shows. */
  let latest = new AbortController();
  signal.addEventListener("abort", () => latest.abort());
  liveWarnings(call, (warn) => typed(new FormData(call), warn));
  if (sends) {
    sendOnSubmit({ form: call, button, answer, parse, onSent, renderError });
  } else {
    call.addEventListener("submit", simulate);
    call.addEventListener("input", discardResult);
  }
  return make(
    "details",
    { class: "function" },
    make(
      "summary",
      null,
      make("b", null, plain(entry.name, 80)),
      make("wbr"),
      make(
        "span",
        { class: "quiet" },
        plain(signature(entry).slice(entry.name.length).replaceAll(",", ", "), 200),
      ),
    ),
    call,
  );

  /** Parses the form into the call's value and data. */
  function typed(fields, warn) {
    const texts = fields.getAll("argument");
    const value = money ? amount(fields.get("amount"), warn) : 0n;
    const data = selector(entry) + toHex(encode(shapes, texts, { named: accountNamed, warn })).slice(2);
    const recipient = signature(entry) === "transfer(address,uint256)" && BigInt(`0x${data.slice(10, 74)}`);
    if (recipient === 0n) warn("tokens sent to the zero address are lost");
    if (recipient === BigInt(address)) warn("tokens sent to the token's own contract are usually lost");
    return { value, data };
  }

  /** Stops updating the previous result, and returns the signal for the next one. */
  function nextSignal() {
    latest.abort();
    latest = new AbortController();
    if (signal.aborted) latest.abort();
    return latest.signal;
  }

  function parse(fields) {
    const index = Number(fields.get("from"));
    return { index, to: address, functionName: entry.name, ...typed(fields, () => {}) };
  }

  async function onSent(id) {
    const state = make("span");
    await showOutcome(state, id, nextSignal());
    replace(outcome, "Transaction ", transaction(id), ": ", state);
  }

  function renderError(error) {
    // The outcome of an earlier call must not be mistaken for that of this one.
    replace(outcome);
    return sendingFailure(error);
  }

  /** Removes a result, and any that is on its way, because it belongs to the values that the fields had. */
  function discardResult() {
    latest.abort();
    replace(answer);
  }

  async function simulate(event) {
    event.preventDefault();
    button.disabled = true;
    const resultSignal = nextSignal();
    try {
      const fields = new FormData(call);
      await refreshNames();
      const { data } = typed(fields, () => {});
      const caller = fields.get("from").trim();
      const from = caller ? parseAddress(caller, accountNamed) : undefined;
      await derive(answer, resultSignal, {
        read: () => node.call("synod_call", { from, to: address, data }),
        // The result names its block. Repeating an expensive call with every block would keep the node busy.
        dependsOn: "branch",
        render: async (result) => [
          await returned(result),
          make(
            "p",
            { class: "quiet" },
            ["at block ", block(result.height)],
            [", called from ", from ? account(from) : "the zero address"],
          ),
        ],
      });
    } catch (error) {
      if (!resultSignal.aborted) replace(answer, problem(error));
    }
    button.disabled = false;
  }

  function returned({ succeeded, output, reason }) {
    if (!succeeded) return callFailure(address, { reason, output });
    const isAmount = token?.hasDecimals && AMOUNT_FUNCTIONS.includes(signature(entry));
    const values = readOutput(entry, output);
    return values.length === 0
      ? ["The call succeeded and returned no value."]
      : values.flatMap(({ name, shape, value }) =>
          make(
            "p",
            null,
            name && make("span", { class: "quiet" }, `${plain(name, 40)} `),
            shown(shape, value),
            isAmount && shape.kind === "uint" && ` (${wholeTokens(token, value)})`,
          ),
        );
  }
}

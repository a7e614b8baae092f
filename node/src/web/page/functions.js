// Forms that call a contract's functions. Functions that change state are sent from a funded test account if the
// explorer may send, and are simulated otherwise.

import { toHex } from "./bytes.js";
import { liveWarnings, make, problem } from "./dom.js";
import { encode } from "./encode.js";
import { prepareDecoding } from "./catalogue.js";
import { failureReason } from "./failure.js";
import { readOutput, selector, signature } from "./interfaces.js";
import { node } from "./live.js";
import { accountNamed, transaction } from "./names.js";
import { amount } from "./numbers.js";
import { included, mayPay, pay } from "./pay.js";
import { payer } from "./send.js";
import { shapeOf, typeName } from "./shape.js";
import { plain } from "./text.js";
import { shortfall, wholeTokens } from "./tokens.js";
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

function form(address, entry, token, signal) {
  const answer = make("div", { class: "answer", role: "status" });
  const shapes = entry.inputs.map(shapeOf);
  const inputs = shapes.map((shape) =>
    make("input", {
      placeholder: plain(placeholder(shape), 400),
      spellcheck: "false",
      autocapitalize: "off",
      autocomplete: "off",
    }),
  );
  const labels = shapes.map((shape, at) =>
    make("label", null, plain(shape.name || `argument ${at + 1}`, 40), inputs[at]),
  );
  const from = !entry.reads && mayPay() ? payer() : null;
  const money =
    from && entry.pays ? make("input", { value: "0", autocapitalize: "off", autocomplete: "off" }) : null;
  const button = make("button", { class: "main" }, from ? "Send" : entry.reads ? "Read" : "Simulate");
  const call = make(
    "form",
    { class: "form", onsubmit: submit },
    labels,
    from && make("label", null, "From", from),
    money && make("label", null, "Amount in SYN", money),
    button,
    answer,
  );
  liveWarnings(call, typed);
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
  function typed(warn) {
    const texts = inputs.map((input) => input.value);
    const value = money ? amount(money.value, warn) : 0n;
    const data = selector(entry) + toHex(encode(shapes, texts, { named: accountNamed, warn })).slice(2);
    const recipient = signature(entry) === "transfer(address,uint256)" && BigInt(`0x${data.slice(10, 74)}`);
    if (recipient === 0n) warn("tokens sent to the zero address are lost");
    if (recipient === BigInt(address)) warn("tokens sent to the token's own contract are usually lost");
    return { value, data };
  }

  async function submit(event) {
    event.preventDefault();
    button.disabled = true;
    try {
      const { value, data } = typed(() => {});
      answer.replaceChildren(...(from ? await send(value, data) : await read(data)));
    } catch (error) {
      const hasRevertData = error.estimate && error.estimate.output !== "0x";
      answer.replaceChildren(...(hasRevertData ? await failed(error.estimate) : [problem(error)]));
    }
    button.disabled = false;
  }

  async function failed(result) {
    await prepareDecoding([{ address, data: result.output }]);
    return [make("span", { class: "bad" }, "The call failed: "), failureReason(address, result)];
  }

  async function read(data) {
    const { succeeded, output, reason } = await node.call("synod_call", { to: address, data });
    if (!succeeded) return failed({ reason, output });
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

  async function send(value, data) {
    const id = await pay({ index: Number(from.value), to: address, value, data });
    answer.replaceChildren("Sent: ", transaction(id));
    const { receipt, replaced_by: other } = await included(id, signal);
    if (other) return ["Replaced by ", transaction(other)];
    const warning = receipt && (await shortfall({ to: address, data }, receipt));
    if (warning) return [`The transaction is in a block, but ${warning}: `, transaction(id)];
    return [receipt?.succeeded ? "✓ Succeeded: " : "✗ Failed: ", transaction(id)];
  }
}

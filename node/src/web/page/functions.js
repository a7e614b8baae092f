// Calls a contract's functions. Reading needs no transaction. Others are sent from a funded account, where
// that is possible.

import { toHex } from "./bytes.js";
import { doubts, make, problem } from "./dom.js";
import { encode } from "./encode.js";
import { readError, readOutput, selector, signature } from "./interfaces.js";
import { node } from "./live.js";
import { accountNamed, reading, shown, transaction } from "./names.js";
import { amount } from "./numbers.js";
import { included, mayPay, pay } from "./pay.js";
import { payer } from "./send.js";
import { shapeOf, typeName } from "./shape.js";
import { plain } from "./text.js";
import { shortfall } from "./tokens.js";

export function functions(address, entries, signal) {
  const all = entries.filter(({ kind }) => kind === "function");
  const forms = (reads) =>
    all.filter((entry) => entry.reads === reads).map((entry) => form(address, entry, signal));
  const [reads, writes] = [forms(true), forms(false)];
  return make(
    "div",
    { class: "functions" },
    reads.length > 0 && make("h3", null, "Read"),
    reads,
    writes.length > 0 && make("h3", null, "Write"),
    writes,
  );
}

function form(address, entry, signal) {
  const answer = make("div", { class: "answer", role: "status" });
  const shapes = entry.inputs.map(shapeOf);
  const inputs = shapes.map((shape) =>
    make("input", {
      placeholder: typeName(shape),
      spellcheck: "false",
      autocapitalize: "off",
      autocomplete: "off",
    }),
  );
  const labels = shapes.map((shape, at) =>
    make("label", null, plain(shape.name || `value ${at + 1}`, 40), inputs[at]),
  );
  const from = !entry.reads && mayPay() ? payer() : null;
  const money =
    from && entry.pays ? make("input", { value: "0", autocapitalize: "off", autocomplete: "off" }) : null;
  const button = make(
    "button",
    { class: "main" },
    from ? "Send" : entry.reads ? "Read" : "Try without sending",
  );
  const call = make(
    "form",
    { class: "form", onsubmit: submit },
    labels,
    from && make("label", null, "From", from),
    money && make("label", null, "Amount in SYN", money),
    button,
    answer,
  );
  doubts(call, typed);
  return make(
    "details",
    { class: "function" },
    make(
      "summary",
      null,
      make("b", null, plain(entry.name, 80)),
      make("span", { class: "quiet" }, plain(signature(entry).slice(entry.name.length), 200)),
    ),
    call,
  );

  /** The call's money and data. */
  function typed(warn) {
    const texts = inputs.map((input) => input.value);
    const value = money ? amount(money.value, warn) : 0n;
    const data = selector(entry) + toHex(encode(shapes, texts, { named: accountNamed, warn })).slice(2);
    const recipient = signature(entry) === "transfer(address,uint256)" && BigInt(`0x${data.slice(10, 74)}`);
    if (recipient === 0n) warn("tokens are lost at the zero address");
    if (recipient === BigInt(address)) warn("tokens are usually lost at their own contract");
    return { value, data };
  }

  async function submit(event) {
    event.preventDefault();
    button.disabled = true;
    try {
      const { value, data } = typed(() => {});
      answer.replaceChildren(...(from ? await send(value, data) : await read(data)));
    } catch (error) {
      answer.replaceChildren(problem(error));
    }
    button.disabled = false;
  }

  async function read(data) {
    const { succeeded, output, reason } = await node.call("synod_call", { to: address, data });
    if (!succeeded) {
      const refused = readError(address, output);
      return [
        make("span", { class: "bad" }, "It refuses: "),
        refused ? reading(refused) : plain(reason ?? "without a reason"),
      ];
    }
    const values = readOutput(entry, output);
    return values.length === 0
      ? ["It succeeds and returns nothing."]
      : values.flatMap(({ name, shape, value }) =>
          make(
            "p",
            null,
            name && make("span", { class: "quiet" }, `${plain(name, 40)} `),
            shown(shape, value),
          ),
        );
  }

  async function send(value, data) {
    const id = await pay({ index: Number(from.value), to: address, value, data });
    answer.replaceChildren("Sent: ", transaction(id));
    const { receipt, replaced_by: other } = await included(id, signal);
    if (other) return ["Replaced by ", transaction(other)];
    const warning = receipt && (await shortfall({ to: address, data }, receipt));
    if (warning) return [`It is in a block, but ${warning}: `, transaction(id)];
    return [receipt?.succeeded ? "✓ Done: " : "It failed: ", transaction(id)];
  }
}

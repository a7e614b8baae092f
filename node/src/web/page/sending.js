// What the forms that send transactions share: the choice of the payer, the guard against a repeated payment, and the
// outcome of a sent transaction.

import { DEV } from "./accounts.js";
import { refreshNames } from "./contacts.js";
import { derive, transactionDependency } from "./derive.js";
import { make, problem, replace, sentence, write } from "./dom.js";
import { callFailure } from "./failure.js";
import { chain, node } from "./live.js";
import { block, transaction } from "./names.js";
import { earlierCopy, isSubmitting, latencyOf, pay } from "./pay.js";
import { sentTransactions } from "./sent.js";
import { shortfall } from "./tokens.js";

/**
 * @typedef {{ index: number, to: string, value: bigint, data: string, functionName?: string }} Payment
 * @typedef {object} SendingForm
 * @property {HTMLFormElement} form
 * @property {HTMLButtonElement} button
 * @property {Element} answer Shows errors, and the question whether to repeat a payment. It lies below `button`.
 * @property {(fields: FormData) => Payment} parse Throws if a field is invalid.
 * @property {(id: string) => unknown} onSent
 * @property {(error: any) => unknown} [renderError]
 */

const PAYER_STORE = "synod.payer";

/**
 * A drop-down list of the funded accounts. The choice survives a reload. Otherwise a retyped payment would come from
 * another account, and would not be recognised as a repetition.
 */
export function payer() {
  const chosen = chosenPayer() ?? sentTransactions()[0]?.from;
  const list = make(
    "select",
    { name: "from", onchange: () => rememberPayer(Number(list.value)) },
    DEV.map((address, at) => make("option", { value: at, selected: address === chosen }, `dev${at}`)),
  );
  return list;
}

/** The address of the payer that was last chosen in this tab, or `null`. */
function chosenPayer() {
  try {
    return sessionStorage.getItem(PAYER_STORE);
  } catch {
    return null;
  }
}

/** @param {number} index */
function rememberPayer(index) {
  try {
    sessionStorage.setItem(PAYER_STORE, DEV[index]);
  } catch {
    // The forms also work in a browser that blocks storage.
  }
}

/**
 * Explains why a transaction was not sent.
 * @param {any} error
 */
export function sendingFailure(error) {
  return error.estimate ? callFailure(error.to, error.estimate) : problem(error);
}

/**
 * Sends a transaction when the form is submitted.
 *
 * A committee can finish a payment between the two clicks of a double click, so disabling the button is not enough.
 * A repeated payment needs a click on a second button, which never appears under the pointer.
 * @param {SendingForm} options
 */
export function sendOnSubmit({ form, button, answer, parse, onSent, renderError = sendingFailure }) {
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    runAlone(submit);
  });
  // The question is about the values that the fields had.
  form.addEventListener("input", () => replace(answer));

  /** @param {() => Promise<unknown>} action */
  async function runAlone(action) {
    if (button.disabled) return;
    button.disabled = true;
    try {
      await action();
    } catch (error) {
      replace(answer, await renderError(error));
    } finally {
      button.disabled = false;
    }
  }

  async function submit() {
    replace(answer);
    // The user may edit the fields while the names load.
    const fields = new FormData(form);
    await refreshNames();
    const payment = parse(fields);
    rememberPayer(payment.index);
    const earlier = await earlierCopy(payment);
    if (earlier) replace(answer, question(payment, earlier));
    else await send(payment);
  }

  /** @param {Payment} payment */
  async function send(payment) {
    await onSent(await pay(payment));
  }

  /**
   * @param {Payment} payment
   * @param {string} earlier
   */
  function question(payment, earlier) {
    const noun = payment.functionName ? "call" : "payment";
    const repeat = make("button", { type: "button", onclick }, "Repeat it");
    // The button stays in its place. Otherwise a double click would hit whatever moves there.
    function onclick() {
      repeat.disabled = true;
      runAlone(async () => {
        await send(payment);
        write(repeat, "Repeated");
      });
    }
    return make(
      "div",
      { class: "notice repeat" },
      make("p", null, `You have already sent this ${noun}, as `, transaction(earlier), "."),
      repeat,
    );
  }
}

/**
 * Shows in `element` what has become of a sent transaction, until `signal` aborts.
 * @param {Element} element
 * @param {string} id
 * @param {AbortSignal} signal
 */
export function showOutcome(element, id, signal) {
  return derive(element, signal, {
    async read() {
      const isUnderWay = isSubmitting(id);
      const found = await node.call("synod_transaction", id);
      return { ...found, isUnderWay, mayBeReversed: chain.mayBeOnOwnBranch };
    },
    // The warning about a private branch can change without a block.
    dependsOn: (found) => (chain.hasCommittee || found.settled ? transactionDependency(found) : "mempool"),
    identity: (found) => ({ ...found, depth: null, work_on_top: null, tip_height: null }),
    render: describeOutcome,
    renderError: (error) => `outcome unknown: ${sentence(error.message)}`,
  });
}

/** @param {any} found A result of `synod_transaction`, with the additions of `showOutcome`. */
async function describeOutcome(found) {
  const { id, status, receipt, height, settled, replaced_by: replacement } = found;
  if (replacement) return ["replaced by ", transaction(replacement)];
  if (status === "pending") return "pending";
  if (status !== "included")
    return found.isUnderWay
      ? "sending"
      : make("span", { class: "bad" }, "not in this node's chain or mempool");
  const place = ["block ", block(height)];
  if (!receipt.succeeded) return [make("span", { class: "bad" }, "✗ failed"), " in ", place];
  const warning = await shortfall(found.transaction, receipt);
  if (warning) return ["in ", place, ", but ", make("span", { class: "bad" }, warning)];
  if (chain.hasCommittee && !settled) return [place, ", being certified"];

  const latency = make("span");
  latencyOf(id)?.then((/** @type {?{ blockHash: string, millis: number }} */ measured) => {
    if (measured && measured.blockHash === found.block_hash)
      write(latency, `${chain.hasCommittee ? "" : ","} after ${duration(measured.millis)}`);
  });
  return [
    found.transaction.data === "0x" ? "✓ " : "✓ succeeded in ",
    place,
    chain.hasCommittee && ", final",
    latency,
    found.mayBeReversed && "; the network may not share this block, so the payment may be reversed",
  ];
}

/** @param {number} millis */
function duration(millis) {
  return millis < 1000 ? `${Math.ceil(millis)} ms` : `${(millis / 1000).toFixed(1)} s`;
}

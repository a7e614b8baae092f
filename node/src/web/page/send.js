// Test payments from `dev0` to `dev9`.

import { DEV } from "./accounts.js";
import { liveWarnings, make, problem } from "./dom.js";
import { exact } from "./format.js";
import { address } from "./encode.js";
import { chain, node } from "./live.js";
import { account, accountNamed, block, money, transaction } from "./names.js";
import { amount } from "./numbers.js";
import { included, mayPay, pay } from "./pay.js";

/** The rows of the payments sent from this tab, newest first. */
const sent = [];

export async function show(view, to, signal) {
  await chain.known();
  view.append(make("h1", null, "Send a test payment"));
  if (!mayPay()) {
    view.append(
      make(
        "p",
        null,
        "The explorer can send payments only on a test network, and only from a browser on the node's own machine.",
      ),
      make("p", { class: "quiet" }, "Use ", make("code", null, "synod wallet send"), " instead."),
    );
    return;
  }
  const balance = make("output", { class: "quiet" });
  const from = payer(() => showBalance());
  const answer = make("div", { role: "status" });
  const form = make(
    "form",
    { class: "form", onsubmit: submit },
    make("label", null, "From", from, balance),
    make(
      "label",
      null,
      "To",
      make("input", {
        name: "to",
        required: true,
        value: to || "dev1",
        spellcheck: "false",
        autocapitalize: "off",
        autocomplete: "off",
        placeholder: "a name or an address",
      }),
    ),
    make(
      "label",
      null,
      "Amount",
      make("input", {
        name: "amount",
        required: true,
        value: "12.5",
        autocapitalize: "off",
        autocomplete: "off",
      }),
      make("span", { class: "quiet" }, "SYN, or with a unit: 5 gwei, 7 wei"),
    ),
    make("button", { class: "main" }, "Send"),
  );
  liveWarnings(form, (warn) => {
    if (/^0x0{40}$/.test(form.elements.to.value.trim())) warn("funds sent to the zero address are lost");
    amount(form.elements.amount.value, warn);
  });
  const list = make("ul", { class: "rows" }, sent);
  view.append(
    make("p", { class: "quiet" }, "These accounts exist on test networks only, and their keys are public."),
    form,
    answer,
    list,
  );

  async function showBalance() {
    const { balance: wei } = await node.call("synod_account", DEV[from.value]);
    balance.textContent = `Balance: ${exact(wei)}`;
  }

  async function submit(event) {
    event.preventDefault();
    const button = form.querySelector("button");
    button.disabled = true;
    answer.replaceChildren();
    try {
      const target = address(form.elements.to.value, accountNamed);
      const value = amount(form.elements.amount.value, () => {});
      const id = await pay({ index: Number(from.value), to: target, value });
      const state = make("span", { class: "quiet when" }, "pending");
      const row = make(
        "li",
        { class: "row" },
        make("span", { class: "parties" }, account(DEV[from.value]), " → ", account(target)),
        make("span", { class: "sum" }, money(value)),
        make("span", { class: "quiet" }, transaction(id)),
        state,
      );
      sent.unshift(row);
      list.prepend(row);
      await settle(id, state, signal);
      await showBalance();
    } catch (error) {
      answer.replaceChildren(problem(error));
    }
    button.disabled = false;
  }
  await showBalance();
}

/** Waits until the payment is in a block, and shows the outcome in `state`. */
async function settle(id, state, signal) {
  const { status, receipt, height, millis, replaced_by: other } = await included(id, signal);
  if (other) state.replaceChildren("replaced by ", transaction(other));
  if (status !== "included") return;
  const took = millis < 1000 ? `${Math.ceil(millis)} ms` : `${(millis / 1000).toFixed(1)} s`;
  state.replaceChildren(
    receipt.succeeded ? "✓ " : "failed, ",
    "block ",
    block(height),
    `, ${chain.hasCommittee ? "final " : ""}after ${took}`,
    chain.mayBeOnOwnBranch ? "; the network may not share this block, so the payment may be reversed" : "",
  );
}

/** A drop-down list of the funded accounts. */
export function payer(onchange) {
  return make(
    "select",
    { name: "from", onchange },
    DEV.map((_, at) => make("option", { value: at }, `dev${at}`)),
  );
}

// Test payments from `dev0` to `dev9`.

import { DEV } from "./accounts.js";
import { derive } from "./derive.js";
import { liveWarnings, make } from "./dom.js";
import { exact } from "./format.js";
import { address } from "./encode.js";
import { node } from "./live.js";
import { account, accountNamed, money, transaction } from "./names.js";
import { amount } from "./numbers.js";
import { mayPay } from "./pay.js";
import { payer, sendOnSubmit, showOutcome } from "./sending.js";
import { sentTransactions } from "./sent.js";
import { plain } from "./text.js";

export async function show(view, to, signal) {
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
  const from = payer();
  const button = make("button", { class: "main" }, "Send");
  const answer = make("div", { class: "answer", role: "status" });
  const form = make(
    "form",
    { class: "form" },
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
    button,
    answer,
  );
  liveWarnings(form, (warn) => {
    if (/^0x0{40}$/.test(form.elements.to.value.trim())) warn("funds sent to the zero address are lost");
    amount(form.elements.amount.value, warn);
  });
  const list = make("ul", { class: "rows" });
  view.append(
    make("p", { class: "quiet" }, "These accounts exist on test networks only, and their keys are public."),
    form,
    list,
  );

  const [refreshBalance, refreshList] = await Promise.all([
    derive(balance, signal, {
      read: async () => (await node.call("synod_account", DEV[from.value])).balance,
      render: (wei) => `Balance: ${exact(wei)}`,
    }),
    derive(list, signal, {
      read: sentTransactions,
      // Another tab can add to the list.
      dependsOn: "mempool",
      render: (sent, rowSignal) => Promise.all(sent.map((one) => row(one, rowSignal))),
    }),
  ]);
  from.addEventListener("change", refreshBalance);
  sendOnSubmit({ form, button, answer, parse, onSent: refreshList });
}

function parse(fields) {
  return {
    index: Number(fields.get("from")),
    to: address(fields.get("to"), accountNamed),
    value: amount(fields.get("amount"), () => {}),
    data: "0x",
  };
}

async function row({ id, from, to, value, functionName }, signal) {
  const outcome = make("span", { class: "quiet when" });
  await showOutcome(outcome, id, signal);
  return make(
    "li",
    { class: "row" },
    make("span", { class: "parties" }, account(from), " → ", account(to)),
    make("span", { class: "sum" }, functionName && value === "0" ? plain(functionName, 40) : money(value)),
    make("span", { class: "quiet" }, transaction(id)),
    outcome,
  );
}

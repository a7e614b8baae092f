// One account: its balance with a proof, its tokens and history, and its code if it is a contract.

import { copyable, download, facts, make, problem, refill, write } from "./dom.js";
import { earnings } from "./earnings.js";
import { counted, exact, grouped } from "./format.js";
import { historyParts } from "./history.js";
import { chain, node } from "./live.js";
import { money, nameOf } from "./names.js";
import { nameForm } from "./naming.js";
import { balanceIn, check } from "./proof.js";
import { plain } from "./text.js";
import { inTurns } from "./turns.js";

export async function show(view, address, signal) {
  await chain.known();
  const first = await node.call("synod_account", address);
  const figures = make("div");
  const { address: checked, code_hash: code } = first;
  const name = nameOf(checked);
  const [tokens, history] = await historyParts(checked, signal);
  view.append(
    make(
      "div",
      { class: "title" },
      make("h1", null, name ? make("bdi", null, plain(name, 64)) : code ? "Contract" : "Account"),
      name && code && make("span", { class: "state" }, "contract"),
    ),
    make("p", null, copyable(checked, "the address")),
    nameForm(checked),
    figures,
    earnings(checked, signal),
    proofPart(checked),
    tokens,
  );
  if (code) {
    const { contract } = await import("./contract.js");
    view.append(...(await contract(checked, signal)));
  }
  view.append(history);

  const update = (account) => refill(figures, ...balances(account));
  update(first);
  chain.addEventListener(
    "blocks",
    inTurns(async () => update(await node.call("synod_account", checked))),
    { signal },
  );
}

function balances({ balance, pending_in: comes, pending_out: goes, nonce, code_hash: code }) {
  const big = make("p", { class: "balance" }, money(balance, exact));
  const more = [
    comes !== "0" && ["On its way here", money(comes, exact)],
    goes !== "0" && ["Waiting to leave", "at most ", money(goes, exact)],
    !code && ["Sent", counted(nonce, "transaction")],
  ].filter(Boolean);
  return more.length > 0 ? [big, facts(more)] : [big];
}

/** Fetches a proof of the balance, and checks it here. */
function proofPart(address) {
  const result = make("div", { role: "status" });
  const button = make("button", { type: "button", onclick: prove }, "Prove the balance");
  async function prove() {
    button.disabled = true;
    try {
      const proof = await node.call("synod_proof", address);
      const steps = await check(proof, chain.committee, chain.status.genesis_hash);
      result.replaceChildren(proved(proof, steps));
    } catch (error) {
      result.replaceChildren(problem(error));
    }
    write(button, "Prove it again");
    button.disabled = false;
  }
  return make("section", { class: "proof" }, button, result);
}

function proved(proof, steps) {
  const sign = { true: ["✓", "holds"], false: ["✗", "bad"], null: ["?", "quiet"] };
  const file = new Blob([`${JSON.stringify(proof, null, 2)}\n`], { type: "application/json" });
  const name = `${proof.address}.proof.json`;
  const trust = proof.certificate ? "--genesis genesis.json" : `--block ${proof.block_hash}`;
  const save = () => download(name, file);
  return make(
    "div",
    { class: "proved" },
    make("p", null, money(balanceIn(proof), exact), ` at block ${grouped(proof.height)}`),
    make(
      "ul",
      null,
      steps.map(({ says, holds }) =>
        make("li", { class: sign[holds][1] }, make("b", null, `${sign[holds][0]} `), says),
      ),
    ),
    make(
      "p",
      { class: "quiet" },
      "This page came from the same node. To trust neither, save the proof and check it elsewhere:",
    ),
    make("p", null, copyable(`synod chain verify ${name} ${trust}`, "the command")),
    make("button", { type: "button", onclick: save }, "Save the proof"),
  );
}

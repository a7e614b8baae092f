// One account: its balance with a proof, its history, and its code if it is a contract.

import { copyable, facts, make, problem, refill, write } from "./dom.js";
import { counted, exact, grouped } from "./format.js";
import { chain, node } from "./live.js";
import { money, nameOf } from "./names.js";
import { balanceIn, check } from "./proof.js";
import { plain } from "./text.js";
import { look, record, row } from "./transactions.js";
import { inTurns } from "./turns.js";

const PAGE = 25;

export async function show(view, address, signal) {
  await chain.known();
  const first = await node.call("synod_account", address);
  const figures = make("div");
  const history = make("section");
  const { address: checked, code_hash: code } = first;
  const name = nameOf(checked);
  view.append(
    make(
      "div",
      { class: "title" },
      make("h1", null, name ? make("bdi", null, plain(name, 64)) : code ? "Contract" : "Account"),
      name && code && make("span", { class: "state" }, "contract"),
    ),
    make("p", null, copyable(checked, "the address")),
    figures,
    proofPart(checked),
  );
  if (code) {
    const { contract } = await import("./contract.js");
    view.append(...(await contract(checked, signal)));
  }
  view.append(history);

  const update = (account) => refill(figures, ...balances(account));
  update(first);
  const renew = inTurns(() => showHistory(history, checked));
  node.follow("transactions", { accounts: [checked] }, renew, renew, signal);
  await renew();
  chain.addEventListener(
    "blocks",
    inTurns(async () => update(await node.call("synod_account", checked))),
    { signal },
  );
}

function balances({ balance, immature, pending_in: comes, pending_out: goes, nonce, code_hash: code }) {
  const big = make("p", { class: "balance" }, money(balance, exact));
  const more = [
    immature !== "0" && ["Immature rewards", money(immature, exact)],
    comes !== "0" && ["On its way here", money(comes, exact)],
    goes !== "0" && ["Waiting to leave", "at most ", money(goes, exact)],
    !code && ["Sent", counted(nonce, "transaction")],
  ].filter(Boolean);
  return more.length > 0 ? [big, facts(more)] : [big];
}

async function showHistory(section, address) {
  const list = make("ul", { class: "rows" });
  const more = make("button", { type: "button", onclick: () => extend() }, "Show older ones");
  let cursor = null;
  async function extend() {
    const page = await node.call("synod_history", address, cursor, PAGE);
    // The history does not say which function a call without money was for.
    const calls = page.items.filter(({ id, value }) => id && value === "0");
    const known = new Map((await look(calls.map(({ id }) => id))).map((view) => [view.id, record(view)]));
    list.append(
      ...page.items.map((item) => row({ ...known.get(item.id), ...item, failed: !item.succeeded }, address)),
    );
    cursor = page.next_cursor;
    more.hidden = cursor === null;
    if (cursor === null && page.base_height > 0)
      list.append(
        make("li", { class: "quiet" }, `This node has no history before block ${grouped(page.base_height)}.`),
      );
  }
  await extend();
  const title = make("h2", null, "History");
  section.replaceChildren(
    title,
    list.hasChildNodes()
      ? list
      : make("p", { class: "empty" }, "Nothing was paid from or to this account yet."),
    more,
  );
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
  const save = () => {
    const url = URL.createObjectURL(file);
    make("a", { href: url, download: name }).click();
    setTimeout(() => URL.revokeObjectURL(url), 1000);
  };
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

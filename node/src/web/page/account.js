// The view of an address: an ordinary account, a delegated account, a contract or a token.

import { codeAt, codeTabs, contractSummary, transferTab } from "./contract.js";
import { copyable, download, facts, make, problem, refill, write } from "./dom.js";
import { earnings } from "./earnings.js";
import { counted, exact, grouped } from "./format.js";
import { historyParts } from "./history.js";
import { chain, node } from "./live.js";
import { codeMatch, money, nameOf, wholeAccount } from "./names.js";
import { nameForm } from "./naming.js";
import { balanceIn, check } from "./proof.js";
import { tabs } from "./tabs.js";
import { plain, quoted } from "./text.js";
import { describeToken, tokenSummary } from "./token.js";
import { inTurns } from "./turns.js";

export async function show(view, typedAddress, signal) {
  await chain.known();
  const first = await node.call("synod_account", typedAddress);
  const { address } = first;
  const target = await codeAt(address);
  const isContract = target.code !== "0x" && !target.delegate;
  const balance = make("div");
  const layout = isContract ? contractLayout : accountLayout;
  refill(view, await layout(address, target, balance, signal));

  const update = (account) => refill(balance, isContract ? money(account.balance, exact) : balances(account));
  update(first);
  const refresh = inTurns(async () => update(await node.call("synod_account", address)));
  chain.addEventListener("blocks", refresh, { signal });
}

async function accountLayout(address, target, balance, signal) {
  const { delegate } = target;
  const [holdings, history] = await historyParts(address, signal);
  return [
    heading(address, "Account", [delegate && "delegated (EIP-7702)"]),
    delegate && facts([["Delegate", wholeAccount(delegate)]]),
    nameForm(address),
    balance,
    earnings(address, signal),
    proofPart(address),
    holdings,
    delegate ? tabs("Account", [["History", history], ...codeTabs(address, target, null, signal)]) : history,
  ];
}

async function contractLayout(address, target, balance, signal) {
  // A contract can make the node reject these calls, for example with a huge output. Its page must still open.
  const token = await describeToken(address).catch(() => null);
  const [holdings, history] = await historyParts(address, signal);
  const claimedName = token?.name || token?.symbol;
  const kind = token ? "Token" : "Contract";
  const title = claimedName ? ["Token ", make("bdi", null, quoted(claimedName))] : [kind, codeMatch(address)];
  return [
    heading(address, title, [
      nameOf(address) ? kind.toLowerCase() : claimedName && "unverified name",
      target.forwarding,
    ]),
    facts([
      ...(token ? tokenSummary(token, signal) : []),
      ...contractSummary(address, target),
      ["Balance", balance],
    ]),
    earnings(address, signal),
    tabs(kind, [
      ...(token ? [transferTab(address, signal)] : []),
      ["History", history, holdings],
      ...codeTabs(address, target, token, signal),
    ]),
    nameForm(address),
    proofPart(address),
  ];
}

/** The title with its badges, and the address. A name that the user or the network assigned replaces `title`. */
function heading(address, title, badges) {
  const name = nameOf(address);
  return [
    make(
      "div",
      { class: "title" },
      make("h1", null, name ? make("bdi", null, plain(name, 64)) : title),
      badges.filter(Boolean).map((badge) => make("span", { class: "state" }, badge)),
    ),
    make("p", null, copyable(address, "the address")),
  ];
}

function balances({ balance, pending_in: incoming, pending_out: outgoing, nonce, code_hash: code }) {
  const big = make("p", { class: "balance" }, money(balance, exact));
  const more = [
    incoming !== "0" && ["Pending in", money(incoming, exact)],
    outgoing !== "0" && ["Pending out", "at most ", money(outgoing, exact)],
    // An authorisation also uses a nonce, so a delegated account's nonce does not count its transactions.
    code ? ["Nonce", grouped(nonce)] : ["Sent", counted(nonce, "transaction")],
  ];
  return [big, facts(more)];
}

/** A button that fetches a proof of the balance and verifies it in the browser. */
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
    write(button, "Prove the balance again");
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
      "The same node served both the explorer and the proof. For an independent check, save the proof and run:",
    ),
    make("p", null, copyable(`synod chain verify ${name} ${trust}`, "the command")),
    make("button", { type: "button", onclick: save }, "Save the proof"),
  );
}

// The view of an address: an ordinary account, a delegated account, a contract or a token.

import { forgetLookups } from "./catalogue.js";
import { codeAt, codeTabs, contractSummary, transferTab } from "./contract.js";
import { derive } from "./derive.js";
import { copyable, download, facts, make, problem, prose, write } from "./dom.js";
import { earnings } from "./earnings.js";
import { counted, exact, grouped } from "./format.js";
import { historyParts } from "./history.js";
import { interfaceOf, refreshInterfaces } from "./interfaces.js";
import { chain, node } from "./live.js";
import { codeMatch, money, nameOf, wholeAccount } from "./names.js";
import { nameForm } from "./naming.js";
import { balanceIn, check } from "./proof.js";
import { tabs } from "./tabs.js";
import { plain, quoted } from "./text.js";
import { describeToken, tokenSummary } from "./token.js";
import { forgetTokens } from "./tokens.js";

/** The pause between the checks whether a contract was created or upgraded. */
const CODE_PAUSE_MS = 1000;

export async function show(view, typedAddress, signal) {
  let described = null;
  await derive(view, signal, {
    async read() {
      const { address, code_hash: codeHash } = await node.call("synod_account", typedAddress);
      const layers = codeHash ? (await node.call("synod_contract", address, "latest")).layers : [];
      const code = layers.map((layer) => [layer.address, layer.code_hash]);
      // After a restore, the same code at the same address can be another token.
      const key = JSON.stringify([code, chain.branch]);
      if (key !== described?.key) described = { key, token: await describeCode(address, layers) };
      return {
        address,
        code,
        token: described.token,
        name: nameOf(address),
        hasAbi: Boolean(interfaceOf(address)),
      };
    },
    // The supply has its own updates.
    identity: (result) => ({ ...result, token: result.token && { ...result.token, supply: null } }),
    render: layout,
    renderError: (error) => [make("h1", null, "Account"), problem(error)],
    pauseMs: CODE_PAUSE_MS,
    hasForms: true,
  });
}

/** Reloads what depends on an address's code. Returns the token that the code implements, or `null`. */
async function describeCode(address, layers) {
  forgetTokens();
  await refreshInterfaces();
  if (layers.length === 0 || layers[0].forwarding === "delegation") return null;
  // A contract can make the node reject these calls, for example with a huge output. Its page must still open.
  return describeToken(address).catch(() => null);
}

async function layout({ address, token }, signal) {
  forgetLookups();
  const target = await codeAt(address);
  const isContract = target.code !== "0x" && !target.delegate;
  const balance = make("div");
  await derive(balance, signal, {
    read: () => node.call("synod_account", address),
    dependsOn: isContract ? "tip" : "mempool",
    identity: (account) => ({ ...account, height: null, block_hash: null }),
    render: (account) => (isContract ? money(account.balance, exact) : balances(account)),
  });
  return isContract
    ? contractLayout(address, target, token, balance, signal)
    : accountLayout(address, target, balance, signal);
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
    proofPart(address, signal),
    holdings,
    delegate ? tabs("Account", [["History", history], ...codeTabs(address, target, null, signal)]) : history,
  ];
}

async function contractLayout(address, target, token, balance, signal) {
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
      ...contractSummary(address, target, signal),
      ["Balance", balance],
    ]),
    earnings(address, signal),
    tabs(kind, [
      ...(token ? [transferTab(address, signal)] : []),
      ["History", history, holdings],
      ...codeTabs(address, target, token, signal),
    ]),
    nameForm(address),
    proofPart(address, signal),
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
function proofPart(address, signal) {
  const result = make("div", { role: "status" });
  const button = make("button", { type: "button", onclick: prove }, "Prove the balance");
  let proveAgain = null;
  async function prove() {
    button.disabled = true;
    if (proveAgain) await proveAgain();
    else proveAgain = await derive(result, signal, { read, dependsOn: "branch", render: proved });
    write(button, "Prove the balance again");
    button.disabled = false;
  }
  async function read() {
    const proof = await node.call("synod_proof", address);
    const committee = chain.hasCommittee ? await node.call("synod_validators") : null;
    return { proof, steps: await check(proof, committee, chain.status.genesis_hash) };
  }
  return make("section", { class: "proof" }, button, result);
}

function proved({ proof, steps }) {
  const sign = { true: ["✓", "holds"], false: ["✗", "bad"], null: ["?", "quiet"] };
  const file = new Blob([`${JSON.stringify(proof, null, 2)}\n`], { type: "application/json" });
  // A browser renames a second file with the same name, and the command would then check the first.
  const name = `${proof.address}-${proof.block_hash.slice(-8)}.proof.json`;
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
    make("p", null, copyable(`synod chain verify ${name} --block ${proof.block_hash}`, "the command")),
    make("p", { class: "quiet" }, prose(trustAdvice(proof))),
    make("button", { type: "button", onclick: save }, "Save the proof"),
  );
}

function trustAdvice({ height, certificate }) {
  const compare = `The command trusts the block's hash, so compare it with \`synod chain block ${height}\` on a node that you trust.`;
  const genesis =
    "To check the signatures instead, add `--genesis` and the path of your copy of `genesis.json`.";
  return certificate ? `${compare} ${genesis}` : compare;
}

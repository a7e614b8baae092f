// The transaction view: the outcome first, then the parties, token movements, fees, input, events and calls.

import { callTree, noCodeWarning } from "./calls.js";
import { contractAt, forgetLookups, identify, prepareDecoding, showAs } from "./catalogue.js";
import { derive, transactionDependency } from "./derive.js";
import { copyable, facts, make, problem, rawBytes } from "./dom.js";
import { effectFacts } from "./effects.js";
import { event } from "./events.js";
import { failureFacts } from "./failure.js";
import { counted, exact, grouped, gwei } from "./format.js";
import { isCreate2Factory, readCall } from "./interfaces.js";
import { chain, node } from "./live.js";
import { account, block, money, transaction, wholeAccount } from "./names.js";
import { stateOf } from "./states.js";
import { plain } from "./text.js";
import { date, since } from "./time.js";
import { shortfall } from "./tokens.js";
import { emittersOf } from "./trace.js";
import { tokenFacts } from "./transfers.js";
import { outline, valueTable } from "./values.js";

/** How many events are added to the list at a time. */
const EVENT_PAGE = 100;

export async function show(view, id, signal) {
  await derive(view, signal, {
    async read() {
      const found = await node.call("synod_transaction", id);
      return { ...found, reason: chain.pendingReason(found.reason) };
    },
    dependsOn: transactionDependency,
    identity: (found) => [found.status, found.block_hash, found.replaced_by, found.reason],
    render: async (found, titleSignal) => [
      title(found, titleSignal),
      found.transaction ? await content(found) : missing(found),
    ],
    renderError: (error) => [make("h1", null, "Transaction"), problem(error)],
  });
}

function title({ status, receipt, height, replaced_by: replacement }, signal) {
  const heading = make("h1", null, "Transaction");
  if (!receipt)
    return make(
      "div",
      { class: "title" },
      heading,
      make("span", { class: "state" }, replacement ? "replaced" : status),
    );
  const outcome = receipt.succeeded
    ? make("span", { class: "state sure" }, "✓ succeeded")
    : make("span", { class: "state bad" }, "✗ failed");
  return make("div", { class: "title" }, heading, outcome, stateOf({ height, isNeutral: true }, signal));
}

function missing({ id, replaced_by: replacement }) {
  const explanation = replacement
    ? [
        "This transaction was replaced by ",
        transaction(replacement),
        ", which has the same sender and nonce.",
      ]
    : "This node does not know the transaction. The node may never have received it, or its block may have been pruned or rolled back.";
  return [facts([["Hash", copyable(id, "the hash")]]), make("p", null, explanation)];
}

async function content(found) {
  const { id, transaction: sent, receipt, height, block_time: time, reason } = found;
  const { sender, to, value, data, nonce, kind } = sent;
  // The transaction may have just entered a block, and created or upgraded contracts.
  forgetLookups();
  const call = { address: to ?? receipt?.created, data: to && data };
  await prepareDecoding([call], height ?? "latest");
  const [target, next] = (to && contractAt(to)?.layers) ?? [];
  const hasRunCode = receipt && (data !== "0x" || target?.code_hash || !receipt.succeeded);
  const trace = hasRunCode ? await node.call("synod_trace", id).catch((error) => error) : null;
  // The state after the block may already name a later implementation.
  const implementations = trace?.calls?.[0]?.implementations;
  if (to && implementations) showAs(to, await identify(to, height, implementations));
  const logs = receipt?.logs ?? [];
  const emitters = await emittersOf(logs, trace, height);
  const hasFailed = receipt?.succeeded === false;
  const warning = receipt && (await shortfall(sent, receipt));
  const rows = [
    ...(hasFailed ? await failureFacts(found, trace) : []),
    reason && ["Pending because", plain(reason)],
    warning && ["Warning", make("span", { class: "bad" }, warning)],
    trace?.calls?.[0]?.no_code && readCall(to, data) && ["Warning", noCodeWarning()],
    ["Hash", copyable(id, "the hash")],
    time && ["Time", date(time), " · ", since(time)],
    height !== null && [
      "Block",
      block(height),
      make("span", { class: "quiet" }, `, position ${found.index + 1}`),
    ],
    ["From", wholeAccount(sender)],
    to
      ? ["To", wholeAccount(to)]
      : ["Creates", receipt?.created ? wholeAccount(receipt.created) : "a contract"],
    target?.forwarding === "delegation" && ["Delegate", wholeAccount(next.address)],
    [
      "Amount",
      money(value, exact),
      hasFailed && value !== "0" && make("span", { class: "quiet" }, ", not transferred"),
    ],
    ...(trace ? effectFacts(trace) : []),
    ...(await tokenFacts(logs)),
    kind === "ethereum" && (await authorizations(id)),
    ...costs(sent, receipt),
    [
      "Nonce",
      grouped(nonce),
      kind === "ethereum" && make("span", { class: "quiet" }, ", signed by an Ethereum account"),
    ],
  ];
  const sections = [data !== "0x" && input(to, data), logs.length > 0 && events(logs, emitters)];
  const calls = trace && callTree(trace);
  // The calls explain a failure, so they come first.
  return [facts(rows), receipt?.succeeded === false ? [calls, sections] : [sections, calls]];
}

function costs({ gas_limit: limit, max_fee: maxFee }, receipt) {
  if (!receipt)
    return [
      ["Gas limit", grouped(limit)],
      ["Fee", `at most ${gwei(maxFee)} per gas`],
    ];
  return [
    ["Gas", `${grouped(receipt.gas_used)} used of a limit of ${grouped(limit)}`],
    [
      "Fee",
      money(receipt.fee, exact),
      make("span", { class: "quiet" }, `, at ${gwei(receipt.effective_fee)} per gas`),
    ],
  ];
}

/** The summary row for the authorisations of an EIP-7702 transaction, or `false` for other transactions. */
async function authorizations(id) {
  try {
    const list = await node.call("synod_authorizations", id);
    return list.length > 0 && ["Authorisations", make("ul", null, list.map(authorization))];
  } catch (error) {
    return ["Authorisations", `unknown: ${error.message}`];
  }
}

function authorization({ authority, delegate, nonce, chain_id: chainId, in_effect: isInEffect }) {
  return make(
    "li",
    null,
    authority ? account(authority) : "an invalid signature",
    BigInt(delegate) === 0n ? " removes its delegation" : [" delegates to ", account(delegate)],
    make(
      "span",
      { class: "quiet" },
      ` (nonce ${nonce}, ${chainId === "0" ? "any chain" : `chain ${chainId}`})`,
    ),
    isInEffect === false && make("span", { class: "bad" }, "; not in effect after this block"),
  );
}

function input(to, data) {
  const decoded = to && readCall(to, data);
  const precompile = to && contractAt(to)?.precompile;
  const deploys = isCreate2Factory(to);
  const advice = [
    "To decode this call, add the ABI on ",
    make("a", { href: `#/account/${to}` }, "the contract's page"),
    ".",
  ];
  return make(
    "section",
    null,
    make("h2", null, to ? "Input" : "Init code"),
    decoded && [make("p", null, outline(decoded)), valueTable("The call's arguments", decoded.values)],
    deploys && make("p", { class: "quiet" }, "A salt of 32 bytes, and the init code of a new contract."),
    to && !decoded && !precompile && !deploys && make("p", { class: "quiet" }, advice),
    rawBytes("Raw data", data),
  );
}

function events(logs, emitters) {
  const list = make("ol", { class: "events" });
  const more = make("button", { type: "button", onclick: extend });
  function extend() {
    const start = list.children.length;
    const rows = logs.slice(start, start + EVENT_PAGE).map((log, offset) => {
      const { owner, code } = emitters[start + offset];
      return make(
        "li",
        null,
        account(log.address, owner),
        make("span", { class: "quiet" }, ": "),
        event(log, code),
      );
    });
    list.append(...rows);
    const left = logs.length - list.children.length;
    more.textContent = `Show more (${counted(left, "event")} left)`;
    more.hidden = left === 0;
  }
  extend();
  return make("section", null, make("h2", null, "Events"), list, more);
}

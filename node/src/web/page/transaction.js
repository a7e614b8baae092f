// One transaction: where it stands, what it asked for, and what came of it.

import { copyable, facts, make, problem } from "./dom.js";
import { bytes, exact, grouped, gwei } from "./format.js";
import { readCall, readError, readEvent } from "./interfaces.js";
import { chain, node } from "./live.js";
import { account, block, money, reading, transaction, wholeAccount } from "./names.js";
import { hasLeftChain, stateOf } from "./states.js";
import { plain } from "./text.js";
import { TRANSFER, shortfall, tokenAmount, tokenAt } from "./tokens.js";
import { inTurns } from "./turns.js";

/** How many of a transaction's transfers are shown as amounts. Its events have all. */
const MOST_TRANSFERS = 20;

export async function show(view, id, signal) {
  await chain.known();
  let [place, seen] = [null, null];
  const update = async () => {
    const found = await node.call("synod_transaction", id);
    const state = JSON.stringify([found.status, found.block_hash, found.replaced_by, found.reason]);
    if (signal.aborted || state === seen) return;
    const moves = await transfers(found.receipt?.logs ?? []);
    const warning = found.receipt && (await shortfall(found.transaction, found.receipt));
    if (warning) moves.push(["Warning", make("span", { class: "bad" }, warning)]);
    if (found.receipt) found.receipt.reason ??= await halt(id, found.receipt);
    [place, seen] = [found.block_hash, state];
    view.replaceChildren(...content(found, moves, signal));
  };
  await update();
  const again = inTurns(update);
  chain.addEventListener("blocks", () => (place && !hasLeftChain(place)) || again(), { signal });
  // A transaction may be replaced without a block.
  chain.addEventListener("status", () => place || again(), { signal });
}

/** Why a transaction failed without revert data. Only running it again tells. */
async function halt(id, { succeeded, output }) {
  if (succeeded || output !== "0x") return null;
  try {
    return (await node.call("synod_trace", id)).reason ?? "the contract gives no reason";
  } catch (error) {
    return `unknown: ${error.message}`;
  }
}

/** A fact for each ERC-20 transfer in these events. */
function transfers(logs) {
  const isTransfer = ({ topics, data }) =>
    topics[0] === TRANSFER && topics.length === 3 && data.length === 66;
  const fact = async ({ address, topics, data }) => {
    const [from, to] = topics.slice(1).map((topic) => account(`0x${topic.slice(-40)}`));
    return ["Token", tokenAmount(await tokenAt(address), data), ": ", from, " → ", to];
  };
  return Promise.all(logs.filter(isTransfer).slice(0, MOST_TRANSFERS).map(fact));
}

function content(found, moves, signal) {
  const {
    id,
    status,
    transaction: sent,
    receipt,
    height,
    block_hash: hash,
    reason,
    replaced_by: other,
  } = found;
  const title = make(
    "div",
    { class: "title" },
    make("h1", null, "Transaction"),
    status === "included"
      ? stateOf({ height, hash }, signal)
      : make("span", { class: "state" }, status === "pending" ? "waiting" : other ? "replaced" : status),
    receipt && !receipt.succeeded && make("span", { class: "state bad" }, "failed"),
  );
  const identity = ["Id", copyable(id, "the id")];
  if (!sent) {
    return [
      title,
      facts([identity]),
      make(
        "p",
        null,
        other
          ? ["Another transaction of the same account took its place: ", transaction(other), "."]
          : "This node does not know it. It may be older than what the node keeps, or it never came.",
      ),
    ];
  }
  const { sender, to, value, data, nonce, gas_limit: limit, max_fee: fee, kind } = sent;
  const rows = [
    identity,
    ["From", wholeAccount(sender)],
    to
      ? ["To", wholeAccount(to)]
      : ["Creates", receipt?.created ? wholeAccount(receipt.created) : "a contract"],
    ["Amount", money(value, exact)],
    ...moves,
    height !== null && [
      "Block",
      block(height),
      make("span", { class: "quiet" }, `, place ${found.index + 1}`),
    ],
    reason && ["Waits", reason],
    receipt?.reason && ["Failed because", make("bdi", { class: "bad" }, plain(receipt.reason))],
    receipt && !receipt.succeeded && refusal(to, receipt.output),
    receipt && [
      "Fee",
      money(receipt.fee, exact),
      make(
        "span",
        { class: "quiet" },
        `: ${grouped(receipt.gas_used)} gas at ${gwei(receipt.effective_fee)}`,
      ),
    ],
    !receipt && ["Fee", `at most ${grouped(limit)} gas at ${gwei(fee)}`],
    [
      "Nonce",
      grouped(nonce),
      kind === "ethereum" && make("span", { class: "quiet" }, ", signed by one of Ethereum's tools"),
    ],
  ];
  const parts = [
    title,
    facts(rows),
    data !== "0x" && input(to, data),
    receipt?.logs.length > 0 && events(receipt.logs),
    receipt && data !== "0x" && calls(id),
  ];
  return parts.filter(Boolean);
}

function refusal(to, output) {
  const read = to && readError(to, output);
  return read && ["Error", reading(read)];
}

function input(to, data) {
  const read = to && readCall(to, data);
  const size = bytes((data.length - 2) / 2);
  return make(
    "section",
    null,
    make("h2", null, to ? "Call" : "Code"),
    read && make("p", null, reading(read)),
    to &&
      !read &&
      make(
        "p",
        { class: "quiet" },
        "Give the contract an interface on ",
        make("a", { href: `#/account/${to}` }, "its page"),
        " to read this call.",
      ),
    make(
      "details",
      null,
      make("summary", null, `Raw bytes, ${size}`),
      make("div", { class: "raw" }, copyable(data, "the bytes", data.slice(0, 20_000))),
    ),
  );
}

function events(logs) {
  return make(
    "section",
    null,
    make("h2", null, "Events"),
    make(
      "ol",
      { class: "events" },
      logs.map((log) => make("li", null, event(log))),
    ),
  );
}

/** An event, with the contract that told it or without. */
export function event(log, isNamed = true) {
  const read = readEvent(log);
  const raw = () => make("span", { class: "code raw" }, [...log.topics, log.data].join(" "));
  return [
    isNamed && [account(log.address), make("span", { class: "quiet" }, ": ")],
    read ? reading(read) : raw(),
  ];
}

/** The tree of calls, which the node finds by running the transaction again. */
function calls(id) {
  const tree = make("div");
  const load = async () => {
    if (tree.hasChildNodes()) return;
    try {
      const { calls: found, omitted } = await node.call("synod_trace", id);
      tree.append(
        make("ol", { class: "calls" }, found.map(step)),
        omitted > 0 && `and ${grouped(omitted)} more`,
      );
    } catch (error) {
      tree.append(problem(error));
    }
  };
  return make(
    "section",
    null,
    make("h2", null, "Calls"),
    make("details", { ontoggle: load }, make("summary", null, "Run it again, call by call"), tree),
  );
}

function step({
  depth,
  kind,
  caller,
  address,
  code_address: code,
  value,
  input: data,
  gas_used: gas,
  succeeded,
  reason,
}) {
  const read = kind.startsWith("create") ? null : readCall(code, data);
  const row = make(
    "li",
    null,
    make("span", { class: "quiet" }, kind.replaceAll("_", " "), " "),
    depth === 0 && [account(caller), " → "],
    account(address),
    " ",
    read ? reading(read) : data.length > 2 && make("span", { class: "code" }, data.slice(0, 10)),
    value !== "0" && [" with ", money(value)],
    make("span", { class: "quiet" }, ` ${grouped(gas)} gas`),
    !succeeded && make("span", { class: "bad" }, ` ${plain(reason ?? "failed")}`),
  );
  row.style.marginInlineStart = `${Math.min(depth, 12) * 1.2}em`;
  return row;
}

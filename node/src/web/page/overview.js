// The home view: the latest blocks and transactions, updated live.

import { facts, isHeld, make, refill, sync, write } from "./dom.js";
import { counted, grouped, gwei, rate } from "./format.js";
import { chain, node } from "./live.js";
import { leadership } from "./chain.js";
import { account } from "./names.js";
import { STATE_LABELS, assembly, memberState } from "./seats.js";
import { finality } from "./states.js";
import { plain } from "./text.js";
import { since } from "./time.js";
import { look, record, row } from "./transactions.js";

const TAPE = 60;
/** A block's row has one line, and a transaction's has two. */
const BLOCKS = 15;
const ROWS = 10;
const FEED_PAUSE_MS = 700;

export async function show(view, _, signal) {
  await chain.known();
  const headline = make("div", { class: "headline" });
  const figure = make("div", { class: "figure" });
  const tape = make("div", { class: "tape", "aria-hidden": "true" });
  const figures = make("div");
  const blocks = make("ol", { class: "rows blocks", reversed: true });
  const transactions = make("ul", { class: "rows" });
  const held = [make("span", { class: "held quiet" }), make("span", { class: "held quiet" })];
  const none = make("p", { class: "empty" });
  view.append(
    make("section", { class: "now", "aria-label": "Now" }, headline, figure),
    tape,
    figures,
    none,
    make(
      "div",
      { class: "columns" },
      make("section", null, make("h2", null, "Blocks", held[0]), heads(), blocks),
      make("section", null, make("h2", null, "Transactions", held[1]), transactions),
    ),
  );

  let feed = [];
  const update = () => {
    head(headline);
    refill(figures, summary());
    refill(figure, ...picture());
    sync(tape, chain.blocks.slice(0, TAPE).reverse(), (block) => block.hash, bar);
    none.replaceChildren(...nothing());
    renew(blocks, held[0], chain.blocks.slice(0, BLOCKS), (block) => block.hash, blockRow);
    renew(
      transactions,
      held[1],
      feed,
      ({ id }) => id,
      (one) => row(one),
    );
  };
  chain.addEventListener("blocks", update, { signal });
  chain.addEventListener("status", update, { signal });
  for (const list of [blocks, transactions]) {
    for (const event of ["pointerleave", "focusout"])
      list.addEventListener(event, () => setTimeout(update), { signal });
  }
  followFeed(signal, (latest) => {
    feed = latest;
    update();
  });
  update();
}

/** Updates a list, unless the user is pointing at it. */
function renew(list, note, items, key, build) {
  const isWaiting = isHeld(list) && list.children.length > 0;
  if (!isWaiting) sync(list, items, key, build);
  const missing = isWaiting
    ? items.findIndex((item) => String(key(item)) === list.firstElementChild.dataset.key)
    : 0;
  write(note, missing === 0 ? "" : `paused; ${missing < 0 ? `more than ${items.length}` : missing} newer`);
}

function head(element) {
  const { height, time, hash } = chain.head;
  if (element.dataset.hash !== hash) {
    element.dataset.hash = hash;
    element.replaceChildren(
      make("p", { class: "label" }, "Latest block"),
      make("h1", null, make("a", { href: `#/block/${height}` }, grouped(height))),
      make("p", { class: "quiet" }, make("span"), " · ", since(time)),
    );
  }
  write(element.lastChild.firstChild, finality(height));
}

function summary() {
  const { status, blocks } = chain;
  const minute = blocks.filter((block) => status.clock - block.time < 60_000);
  const transactions = minute.reduce((sum, block) => sum + block.transactions, 0);
  const { peers, configured_peers: configured, mempool, base_fee: fee } = status;
  return facts(
    [
      ["In the last minute", counted(transactions, "transaction")],
      ["Pending", make("a", { href: "#/waiting" }, counted(mempool.transactions, "transaction"))],
      ["Base fee", gwei(fee)],
      ["Peers", configured && peers <= configured ? `${peers} of ${configured}` : grouped(peers)],
    ],
    "figures",
  );
}

/** The committee, or the miner of the latest block. */
function picture() {
  const { committee, status } = chain;
  if (committee) {
    const { leader } = leadership(status);
    const member = committee.members[leader];
    const name = member?.name;
    const state = member && memberState(member, committee.members);
    const role = state === "online" ? " leads" : ` should lead, but is ${STATE_LABELS[state]}`;
    return [
      make("a", { href: "#/ordering", "aria-label": "Ordering" }, assembly(committee, status, leader)),
      make(
        "p",
        { class: "quiet" },
        name ? [make("bdi", { class: "name" }, plain(name, 40)), role] : "no leader",
      ),
    ];
  }
  const { fee_recipient: miner, height } = chain.head;
  const mining =
    status.mining?.enabled &&
    make("p", { class: "quiet" }, `this node mines at ${rate(status.mining.hash_rate)}`);
  return height === 0
    ? [mining].filter(Boolean)
    : [make("p", null, "mined by ", account(miner)), mining].filter(Boolean);
}

function nothing() {
  if (chain.head.height > 0) return [];
  const isIdle = chain.hasCommittee;
  return [
    isIdle
      ? "No blocks yet. The committee creates a block when a transaction arrives."
      : "No blocks yet. The network is waiting for a miner to find the first block.",
  ];
}

function bar(block) {
  const link = make(
    "a",
    {
      href: `#/block/${block.height}`,
      tabindex: -1,
      title: `block ${grouped(block.height)}: ${counted(block.transactions, "transaction")}`,
    },
    make("i"),
  );
  // 1 transaction is visible, and 10,000 fill the bar.
  link.firstChild.style.height = `${Math.round(8 + 23 * Math.log10(1 + block.transactions))}%`;
  return link;
}

function heads() {
  return make(
    "div",
    { class: "row heads quiet" },
    make("span", null, "Height"),
    make("span", null, "Contents"),
    make("span", { class: "wide" }, chain.hasCommittee ? "Tips to" : "Mined by"),
    make("span", { class: "when" }, "Age"),
  );
}

function blockRow(block) {
  const { height, transactions, fee_recipient: recipient, time } = block;
  return make(
    "li",
    { class: "row" },
    make("a", { class: "height", href: `#/block/${height}` }, grouped(height)),
    make("span", null, counted(transactions, "transaction")),
    make("span", { class: "quiet wide" }, BigInt(recipient) === 0n ? "nobody" : account(recipient)),
    make("span", { class: "quiet when" }, since(time)),
  );
}

/** Calls `tell` with the latest transactions until `signal` aborts. A busy chain is sampled. */
async function followFeed(signal, tell) {
  const known = new Map();
  let seen = null;
  while (!signal.aborted) {
    const newest = chain.blocks[0]?.hash;
    if (newest !== seen) {
      try {
        const latest = await latestTransactions(known);
        if (!signal.aborted) tell(latest);
        seen = newest;
      } catch {
        // A reorganisation removed a block during the requests. The next poll tries again.
      }
    }
    await new Promise((done) => setTimeout(done, FEED_PAUSE_MS));
  }
}

/** The records of the latest transactions. `known` caches the records of the previous poll. */
async function latestTransactions(known) {
  const ids = await latestIds();
  const missing = ids.filter(({ id }) => !known.has(id));
  const found = await look(missing.map(({ id }) => id));
  found.forEach((view, at) => known.set(view.id, record(view, missing[at].time)));
  const latest = ids.map(({ id }) => known.get(id));
  known.clear();
  latest.forEach((one) => known.set(one.id, one));
  return latest;
}

async function latestIds() {
  const ids = [];
  for (const { hash, time, transactions } of chain.blocks) {
    if (ids.length >= ROWS) break;
    if (transactions === 0) continue;
    const block = await node.call("synod_block", hash, false);
    ids.push(
      ...block.transactions
        .slice(-ROWS)
        .reverse()
        .map((id) => ({ id, time })),
    );
  }
  return ids.slice(0, ROWS);
}

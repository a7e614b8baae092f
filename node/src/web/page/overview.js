// The home view: the latest blocks and transactions, updated live.

import { facts, isHeld, make, refill, sync, write } from "./dom.js";
import { counted, grouped, gwei, rate } from "./format.js";
import { chain } from "./live.js";
import { KEPT, leadership } from "./chain.js";
import { latestBlocks, latestTransactions } from "./latest.js";
import { account, block as blockLink, namesVersion } from "./names.js";
import { STATE_LABELS, assembly, isImpaired, memberState } from "./seats.js";
import { finality } from "./states.js";
import { plain } from "./text.js";
import { since } from "./time.js";
import { row } from "./transactions.js";
import { inTurns } from "./turns.js";

const TAPE = 60;
const FEED_PAUSE_MS = 700;

export async function show(view, _, signal) {
  const headline = make("div", { class: "headline" });
  const figure = make("div", { class: "figure" });
  const tape = make("div", { class: "tape", "aria-hidden": "true" });
  const figures = make("div");
  const blocks = make("ol", { class: "rows blocks", reversed: true });
  const transactions = make("ul", { class: "rows" });
  const held = [make("span", { class: "held quiet" }), make("span", { class: "held quiet" })];
  const none = make("p", { class: "empty" });
  const feedNote = make("p", { class: "empty" });
  view.append(
    make("section", { class: "now", "aria-label": "Now" }, headline, figure),
    tape,
    figures,
    none,
    make(
      "div",
      { class: "columns" },
      make("section", null, make("h2", null, "Blocks", held[0]), heads(), blocks),
      make("section", null, make("h2", null, "Transactions", held[1]), transactions, feedNote),
    ),
  );

  let blockRows = { items: [], branch: chain.branch };
  let feed = { items: [], branch: chain.branch };
  const update = () => {
    head(headline);
    refill(figures, summary());
    refill(figure, ...picture());
    sync(tape, chain.blocks.slice(0, TAPE).reverse(), (block) => block.hash, bar);
    none.replaceChildren(...nothing());
    renew(blocks, held[0], blockRows, (one) => one.hash ?? `${one.lowest}-${one.highest}`, blockRow);
    renew(
      transactions,
      held[1],
      feed,
      ({ id, height }) => `${id} ${height}`,
      (one) => row(one),
    );
  };
  for (const event of ["blocks", "status", "responsiveness"])
    chain.addEventListener(event, update, { signal });
  for (const list of [blocks, transactions]) {
    for (const event of ["pointerleave", "focusout"])
      list.addEventListener(event, () => setTimeout(update), { signal });
  }
  followLatest(signal, {
    onBlocks({ rows, active, prunedBelow }, branch) {
      blockRows = { items: rows, branch };
      const emptyText = active.length === 0 && rows.length > 0 ? "No transactions yet." : "";
      write(feedNote, prunedBelow ? `This node has no blocks before ${grouped(prunedBelow)}.` : emptyText);
      update();
    },
    onTransactions(records, branch) {
      feed = { items: records, branch };
      update();
    },
  });
  update();
}

/** Updates a list, unless the user is pointing at it. Rows that may be false do not wait for the pointer to leave. */
function renew(list, note, { items, branch }, itemKey, build) {
  const names = namesVersion();
  const key = (item) => `${itemKey(item)} ${names}`;
  const isWaiting = isHeld(list) && list.children.length > 0 && list.dataset.branch === String(branch);
  if (!isWaiting) sync(list, items, key, build);
  list.dataset.branch = branch;
  const missing = isWaiting ? items.findIndex((item) => key(item) === list.firstElementChild.dataset.key) : 0;
  // The first row may have been folded into a run of empty blocks, which leaves nothing to count from.
  write(note, missing === 0 ? "" : missing < 0 ? "paused" : `paused; ${missing} newer`);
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
  // The minute may have had more blocks than the page keeps.
  const qualifier = minute.length === KEPT ? "at least " : "";
  const { peers, configured_peers: configured, mempool, base_fee: fee } = status;
  const peerCount = configured && peers <= configured ? `${peers} of ${configured}` : grouped(peers);
  return facts(
    [
      ["In the last minute", qualifier + counted(transactions, "transaction")],
      ["Pending", make("a", { href: "#/waiting" }, counted(mempool.transactions, "transaction"))],
      ["Base fee", gwei(fee)],
      ["Peers", chain.isResponsive ? peerCount : "unknown"],
    ],
    "figures",
  );
}

/** The committee, or the miner of the latest block. */
function picture() {
  const { committee, status } = chain;
  if (committee) {
    const leader = chain.isResponsive ? leadership(status).leader : null;
    const member = committee.members[leader];
    const name = member?.name;
    const state = member && memberState(member, committee.members);
    const role = isImpaired(state) ? ` should lead, but is ${STATE_LABELS[state]}` : " leads";
    const leads = name ? [make("bdi", { class: "name" }, plain(name, 40)), role] : "no leader";
    return [
      make("a", { href: "#/ordering", "aria-label": "Ordering" }, assembly(committee, status, leader)),
      make("p", { class: "quiet" }, chain.isResponsive ? leads : "leader unknown"),
    ];
  }
  const { fee_recipient: miner, height } = chain.head;
  const mining =
    chain.isResponsive &&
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
  if (!block.hash) return emptyRunRow(block);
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

function emptyRunRow({ lowest, highest }) {
  const range = lowest === highest ? blockLink(lowest) : [blockLink(lowest), " to ", blockLink(highest)];
  return make(
    "li",
    { class: "row run quiet" },
    make("span", null, counted(highest - lowest + 1, "empty block"), ": ", range),
  );
}

/** Reports the latest blocks and transactions until `signal` aborts. The transactions of a busy chain are sampled. */
function followLatest(signal, { onBlocks, onTransactions }) {
  let shownTip = null;
  let shownBranch = null;
  let active = [];
  let records = new Map();
  const refreshTransactions = inTurns(async () => {
    if (signal.aborted) return;
    const branch = shownBranch;
    records = await latestTransactions(active, records);
    onTransactions([...records.values()].flat(), branch);
    await new Promise((done) => setTimeout(done, FEED_PAUSE_MS));
  });
  const refresh = inTurns(async () => {
    const tip = chain.blocks[0]?.hash;
    const { branch } = chain;
    if (tip !== shownTip || branch !== shownBranch) {
      const latest = await latestBlocks();
      shownTip = tip;
      shownBranch = branch;
      active = latest.active;
      onBlocks(latest, branch);
    }
    refreshTransactions();
  });
  chain.addEventListener("blocks", refresh, { signal });
  // A reorganisation can make a request fail, and no further block may arrive. Each status therefore retries.
  chain.addEventListener("status", refresh, { signal });
  refresh();
}

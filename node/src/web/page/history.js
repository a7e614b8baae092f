// An account's token balances and history: transactions, internal transfers, rewards and token transfers.

import { givenNames, localNames } from "./contacts.js";
import { derive } from "./derive.js";
import { make, problem, sync, write } from "./dom.js";
import { counted, exact, grouped } from "./format.js";
import { node } from "./live.js";
import { namesVersion } from "./names.js";
import { saveStatement } from "./statement.js";
import { balanceOf, markOf, tokenAmount, tokenAt } from "./tokens.js";
import { look, record, row } from "./transactions.js";

const PAGE = 25;
/** How many new items may extend a list before its oldest items are dropped. */
const MAX_NEW_ITEMS = 500;
/** The most items that one `synod_history` request may ask for. */
const MAX_REQUESTED = 1000;
/** How many pages of transfers are searched for the account's tokens. */
const SEARCHED_PAGES = 20;
/** The maximum number of tokens shown. Anybody can send thousands of different tokens to an account. */
const MAX_TOKENS = 50;

/** The token balance and history sections. Both update with the chain until `signal` aborts. */
export function historyParts(address, signal) {
  return Promise.all([tokenSection(address, signal), historySection(address, signal)]);
}

/** Identifies the whole history, because the hash of the newest item's block covers all earlier blocks. */
async function newestItem(address) {
  const { items } = await node.call("synod_history", address, null, 1, "all");
  return items.map((item) => ({ ...item, depth: null }));
}

async function tokenSection(address, signal) {
  const section = make("section", { class: "holdings" });
  const met = new Set();
  let pages = SEARCHED_PAGES;
  await derive(section, signal, {
    read: () => newestItem(address),
    async render() {
      await findTokens(address, met, pages);
      pages = 1;
      return tokenBalances(address, [...met]);
    },
  });
  return section;
}

async function findTokens(address, met, pages) {
  // Wrapping a coin emits no transfer, and a pruned node lacks old transfers, so every named address is queried too.
  const ask = async ([, named]) => (await balanceOf(named, address)) && met.add(named);
  await Promise.all([...givenNames(), ...localNames()].map(ask));
  for (let cursor = null; pages > 0; pages -= 1) {
    const page = await node.call("synod_history", address, cursor, MAX_REQUESTED, "tokens");
    for (const { kind, token } of page.items) if (kind === "token") met.add(token);
    cursor = page.next_cursor;
    if (cursor === null) return;
  }
}

async function tokenBalances(holder, addresses) {
  const held = async (address) => {
    const balance = await balanceOf(address, holder);
    return balance ? make("li", null, tokenAmount(await tokenAt(address), balance)) : null;
  };
  const rows = (await Promise.all(addresses.slice(0, MAX_TOKENS).map(held))).filter(Boolean);
  const others = addresses.length - MAX_TOKENS;
  if (others > 0) rows.push(make("li", { class: "quiet" }, `and up to ${counted(others, "other token")}`));
  return rows.length > 0 && [make("h2", null, "Token balances"), make("ul", { class: "plain tokens" }, rows)];
}

async function historySection(address, signal) {
  const section = make("section");
  const heading = make("h2", null, "History");
  const list = make("ul", { class: "rows" });
  const more = make("button", { type: "button", onclick: showOlder }, "Show older");
  const pruned = make("p", { class: "quiet" });
  const statement = statementPart(address);
  /** The number of items that the user has asked for. */
  let count = PAGE;
  /** After "Show older", the oldest block that stays listed when new items arrive. */
  let keptHeight = Infinity;
  let countShown = PAGE;

  async function render({ wanted }) {
    const isExtending = wanted !== countShown;
    const { items, hasMore, base } = await newestItems(address, wanted, isExtending ? Infinity : keptHeight);
    await syncRows(list, items, address);
    if (isExtending) keptHeight = items.at(-1)?.height ?? Infinity;
    countShown = wanted;
    more.hidden = !hasMore;
    pruned.hidden = hasMore || base === 0;
    write(pruned, `This node has no history before block ${grouped(base)}.`);
    if (items.length === 0 && pruned.hidden)
      return [heading, make("p", { class: "empty" }, "This address has no transactions yet.")];
    return [heading, list, pruned, more, statement];
  }

  async function showOlder() {
    count = Math.max(count, list.children.length) + PAGE;
    more.disabled = true;
    await refresh();
    more.disabled = false;
  }

  const read = async () => ({ wanted: count, newest: await newestItem(address) });
  const refresh = await derive(section, signal, { read, render });
  return section;
}

/** The newest `count` items, and further ones down to the block `keptHeight`. */
async function newestItems(address, count, keptHeight) {
  const isWanted = ({ height }, index) =>
    index < count || (height >= keptHeight && index < count + MAX_NEW_ITEMS);
  const fetched = [];
  let cursor = null;
  let base;
  // A page may be short, or empty, before the end.
  do {
    const limit = Math.min(Math.max(count + 1 - fetched.length, PAGE), MAX_REQUESTED);
    const page = await node.call("synod_history", address, cursor, limit, "all");
    fetched.push(...page.items);
    cursor = page.next_cursor;
    base = page.base_height;
  } while (cursor !== null && fetched.every(isWanted));
  const items = fetched.filter(isWanted);
  return { items, hasMore: items.length < fetched.length, base };
}

/** Makes the list show these items. Only the rows that it lacks are built, because each may need several requests. */
async function syncRows(list, items, address) {
  const listed = new Set([...list.children].map((one) => one.dataset.key));
  const names = namesVersion();
  const positions = new Map();
  const keyed = items.map((item) => {
    const position = positions.get(item.block_hash) ?? 0;
    positions.set(item.block_hash, position + 1);
    return { ...item, key: `${item.block_hash} ${position} ${names}` };
  });
  const missing = keyed.filter(({ key }) => !listed.has(key));
  const built = await rows(missing, address);
  const byKey = new Map(missing.map(({ key }, index) => [key, built[index]]));
  sync(
    list,
    keyed,
    ({ key }) => key,
    ({ key }) => byKey.get(key),
  );
}

async function rows(items, address) {
  // History items omit the called function and the created contract, so those transactions are fetched.
  const calls = items.filter(({ kind, id, to, value }) => !kind && id && (value === "0" || to === null));
  const known = new Map((await look(calls.map(({ id }) => id))).map((view) => [view.id, record(view)]));
  const one = async (item) => {
    const token = item.token && (await tokenAt(item.token));
    const mark = await markOf(item, address);
    return row(
      { ...(item.kind ? {} : known.get(item.id)), ...item, token, mark, failed: !item.succeeded },
      address,
    );
  };
  return Promise.all(items.map(one));
}

function statementPart(address) {
  const label = "Download the statement (CSV)";
  const answer = make("div", { role: "status" });
  const button = make("button", { type: "button", onclick: save }, label);
  async function save() {
    button.disabled = true;
    answer.replaceChildren();
    try {
      await saveStatement(address, {
        onProgress: (items) => write(button, `Reading: ${counted(items, "item")}`),
        onImmature(wei) {
          const remark = `The statement's last balance includes ${exact(wei)} of immature rewards, which cannot be spent yet.`;
          answer.append(make("p", { class: "notice" }, remark));
        },
      });
      const { ready, reason, isolated, concerns = [] } = await node.call("synod_status");
      const ahead = concerns.find(({ code }) => code === "peer_ahead");
      const cause = reason ?? ahead?.sentence ?? "the node has no peers";
      const warning = `This node may be behind, so payments may be missing: ${cause}`;
      if (!ready || isolated || ahead) answer.append(make("p", { class: "notice" }, warning));
    } catch (error) {
      answer.replaceChildren(problem(error));
    }
    write(button, label);
    button.disabled = false;
  }
  return make("div", { class: "statement" }, button, answer);
}

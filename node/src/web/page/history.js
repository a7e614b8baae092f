// An account's token balances and history: transactions, internal transfers, rewards and token transfers.

import { givenNames, localNames } from "./contacts.js";
import { make, problem, refill, write } from "./dom.js";
import { counted, grouped } from "./format.js";
import { chain, node } from "./live.js";
import { saveStatement } from "./statement.js";
import { balanceOf, markOf, tokenAmount, tokenAt } from "./tokens.js";
import { look, record, row } from "./transactions.js";
import { inTurns } from "./turns.js";

const PAGE = 25;
/** How many pages of transfers are searched for the account's tokens, and their length. */
const [SEARCHED_PAGES, SEARCHED_ITEMS] = [20, 1000];
/** The maximum number of tokens shown. Anybody can send thousands of different tokens to an account. */
const MAX_TOKENS = 50;

/** The token balance and history sections. Both update with the chain until `signal` aborts. */
export async function historyParts(address, signal) {
  const [tokens, history] = [make("section"), make("section")];
  const statement = statementPart(address);
  const met = new Set();
  let [newest, searched] = [null, SEARCHED_PAGES];
  const renew = inTurns(async () => {
    const { items } = await node.call("synod_history", address, null, 1, "all");
    const key = JSON.stringify(items.map((item) => ({ ...item, depth: 0 })));
    if (key === newest) return;
    // Do not discard older items that the user has loaded.
    if (!history.dataset.isExtended) await showHistory(history, address, statement);
    await findTokens(address, met, searched);
    await showTokens(tokens, address, [...met]);
    [newest, searched] = [key, 1];
  });
  chain.addEventListener("blocks", renew, { signal });
  await renew();
  return [tokens, history];
}

async function findTokens(address, met, pages) {
  // Wrapping a coin emits no transfer, and a pruned node lacks old transfers, so every named address is queried too.
  const ask = async ([, named]) => (await balanceOf(named, address)) && met.add(named);
  await Promise.all([...givenNames(), ...localNames()].map(ask));
  for (let cursor = null; pages > 0; pages -= 1) {
    const page = await node.call("synod_history", address, cursor, SEARCHED_ITEMS, "tokens");
    for (const { kind, token } of page.items) if (kind === "token") met.add(token);
    cursor = page.next_cursor;
    if (cursor === null) return;
  }
}

async function showTokens(section, holder, addresses) {
  const held = async (address) => {
    const balance = await balanceOf(address, holder);
    return balance ? make("li", null, tokenAmount(await tokenAt(address), balance)) : null;
  };
  const rows = (await Promise.all(addresses.slice(0, MAX_TOKENS).map(held))).filter(Boolean);
  const others = addresses.length - MAX_TOKENS;
  if (others > 0) rows.push(make("li", { class: "quiet" }, `and up to ${counted(others, "other token")}`));
  section.hidden = rows.length === 0;
  refill(section, make("h2", null, "Token balances"), make("ul", { class: "plain tokens" }, rows));
}

async function showHistory(section, address, statement) {
  const list = make("ul", { class: "rows" });
  const more = make("button", { type: "button", onclick: older }, "Show older");
  let cursor = null;
  async function extend() {
    // A page may be short, or empty, before the end.
    const items = [];
    let base;
    do {
      const page = await node.call("synod_history", address, cursor, PAGE - items.length, "all");
      items.push(...page.items);
      [cursor, base] = [page.next_cursor, page.base_height];
    } while (cursor !== null && items.length < PAGE);
    list.append(...(await rows(items, address)));
    more.hidden = cursor === null;
    if (cursor === null && base > 0)
      list.append(make("li", { class: "quiet" }, `This node has no history before block ${grouped(base)}.`));
  }
  async function older() {
    [section.dataset.isExtended, more.disabled] = ["yes", true];
    await extend().catch((error) => list.append(make("li", null, problem(error))));
    more.disabled = false;
  }
  await extend();
  const empty = make("p", { class: "empty" }, "This address has no transactions yet.");
  section.replaceChildren(
    make("h2", null, "History"),
    ...(list.hasChildNodes() ? [list, more, statement] : [empty]),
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
      await saveStatement(address, (items) => write(button, `Reading: ${counted(items, "item")}`));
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

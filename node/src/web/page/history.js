// An account's tokens, and its history: payments, contracts' payments, rewards, and transfers of tokens.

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
/** The most tokens that are shown. Anybody can send an account thousands. */
const MOST_TOKENS = 50;

/** The sections of the tokens and of the history. They follow the chain until the signal. */
export async function historyParts(address, signal) {
  const [tokens, history] = [make("section"), make("section")];
  const statement = statementPart(address);
  const met = new Set();
  let [newest, searched] = [null, SEARCHED_PAGES];
  const renew = inTurns(async () => {
    const { items } = await node.call("synod_history", address, null, 1, "all");
    const key = JSON.stringify(items.map((item) => ({ ...item, depth: 0 })));
    if (key === newest) return;
    // A reader who has asked for older items keeps them.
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
  // A wrapped coin needs no transfer, and a pruned node lacks the old ones. So every address with a name is asked, too.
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
  const rows = (await Promise.all(addresses.slice(0, MOST_TOKENS).map(held))).filter(Boolean);
  const others = addresses.length - MOST_TOKENS;
  if (others > 0) rows.push(make("li", { class: "quiet" }, `and perhaps ${counted(others, "other token")}`));
  section.hidden = rows.length === 0;
  refill(section, make("h2", null, "Tokens"), make("ul", { class: "plain tokens" }, rows));
}

async function showHistory(section, address, statement) {
  const list = make("ul", { class: "rows" });
  const more = make("button", { type: "button", onclick: older }, "Show older ones");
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
  const empty = make("p", { class: "empty" }, "Nothing was paid from or to this account yet.");
  section.replaceChildren(
    make("h2", null, "History"),
    ...(list.hasChildNodes() ? [list, more, statement] : [empty]),
  );
}

async function rows(items, address) {
  // The history does not say which function a call without money was for, or which contract a transaction created.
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
  const label = "Save the statement (CSV)";
  const answer = make("div", { role: "status" });
  const button = make("button", { type: "button", onclick: save }, label);
  async function save() {
    button.disabled = true;
    answer.replaceChildren();
    try {
      await saveStatement(address, (items) => write(button, `Reading: ${counted(items, "item")}`));
      const { ready, reason, isolated } = await node.call("synod_status");
      const warning = `This node may be behind, so payments may be missing: ${reason ?? "it reaches no other node"}`;
      if (!ready || isolated) answer.append(make("p", { class: "notice" }, warning));
    } catch (error) {
      answer.replaceChildren(problem(error));
    }
    write(button, label);
    button.disabled = false;
  }
  return make("div", { class: "statement" }, button, answer);
}

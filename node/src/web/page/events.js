// Displays contract events: a single event, and a contract's paged list that follows the chain.

import { prepareDecoding } from "./catalogue.js";
import { derive } from "./derive.js";
import { expandable, make, problem, refill } from "./dom.js";
import { grouped, shortBytes } from "./format.js";
import { readEvent } from "./interfaces.js";
import { chain, node } from "./live.js";
import { block, transaction } from "./names.js";
import { contractDuring } from "./trace.js";
import { reading, valueTable } from "./values.js";

/** How many blocks one `synod_logs` request may cover. */
const BLOCKS_PER_REQUEST = 1000;
/** How many blocks the first request covers. Later requests widen, so a busy contract costs few logs. */
const FIRST_SPAN = 32;
/** How many blocks are searched before the user must ask for more. */
const BLOCKS_PER_SEARCH = 10 * BLOCKS_PER_REQUEST;
const PAGE = 25;
/** A range of several blocks with more logs than this is narrowed. */
const LOGS_PER_RANGE = 4 * PAGE;
/** After this many new events, a list starts again from the newest page. */
const MAX_NEW_ROWS = 500;
/** The delay before a rejected subscription is restarted. */
const RETRY_MS = 1000;

/** An event on one line, which expands to a table. `contract` is the code that emitted it, and `mark` ends the line. */
export function event(log, contract, mark, read = reading) {
  const decoded = readEvent(log, contract);
  const [topic] = log.topics;
  const line = decoded
    ? read(decoded)
    : ["Unknown event ", topic && make("span", { class: "code" }, shortBytes(topic, 8))];
  const values = decoded?.values ?? rawValues(log);
  if (values.length === 0) return [line, mark];
  return expandable([line, mark], () => valueTable("The event's arguments", values));
}

function rawValues({ topics, data }) {
  const word = { kind: "fixed", length: 32 };
  const words = topics.map((value, index) => ({ name: `topic ${index}`, shape: word, value }));
  return [...words, { name: "data", shape: { kind: "bytes" }, value: data }];
}

/** The logs that match `filter`, newest first. `describe` renders one log, and `empty` is shown if there are none. */
export function eventList(options, signal) {
  const element = make("div");
  derive(element, signal, {
    read: () => chain.branch,
    dependsOn: "branch",
    render: (_, listSignal) => growingList(options, listSignal),
  });
  return element;
}

/** The list for one branch of the chain, to which a subscription adds new logs. */
function growingList({ filter, describe, empty }, signal) {
  const list = make("ol", { class: "events" });
  // The note keeps its line while the list loads, so that an empty list does not move the controls below it.
  const note = make("div", { class: "quiet" }, "Loading…");
  const more = make("button", { type: "button", hidden: true, onclick: () => enqueue(older) }, "Show older");
  /** Logs that were fetched but are not shown yet, newest first. */
  let fetched = [];
  /** The highest block that has not been searched. */
  let nextHeight = 0;
  /** The highest block whose logs the list covers. */
  let newestHeight = 0;
  let newRows = 0;
  let queue = Promise.resolve();

  /** Runs the list's updates one at a time, so that rows stay in order. */
  function enqueue(update) {
    queue = queue.then(() => signal.aborted || update()).catch((error) => refill(note, problem(error)));
  }

  async function row(log) {
    const [contract] = await Promise.all([
      contractDuring(log.address, { id: log.transaction, height: log.height, log }),
      prepareDecoding([log]),
    ]);
    const place = make(
      "div",
      { class: "quiet place" },
      transaction(log.transaction),
      " · block ",
      block(log.height),
    );
    return make("li", null, await describe(log, contract), place);
  }

  async function older() {
    // A node that started from a snapshot has no blocks up to its base height.
    const lowest = chain.status.base_height + 1;
    const last = Math.max(nextHeight - BLOCKS_PER_SEARCH + 1, lowest);
    let span = FIRST_SPAN;
    while (fetched.length < PAGE && nextHeight >= last) {
      const { logs, from } = await newestLogs(filter, Math.max(nextHeight - span + 1, last), nextHeight);
      fetched = fetched.concat(logs.reverse());
      span = Math.min(4 * (nextHeight - from + 1), BLOCKS_PER_REQUEST);
      nextHeight = from - 1;
    }
    list.append(...(await Promise.all(fetched.slice(0, PAGE).map(row))));
    fetched = fetched.slice(PAGE);
    more.hidden = fetched.length === 0 && nextHeight < lowest;
    if (fetched.length > 0) refill(note);
    else if (!more.hidden) refill(note, `Searched back to block ${grouped(nextHeight + 1)}.`);
    else if (lowest > 1) refill(note, `This node has no events before block ${grouped(lowest)}.`);
    else refill(note, !list.hasChildNodes() && empty);
  }

  async function restart() {
    newestHeight = (await node.call("synod_status")).head.height;
    nextHeight = newestHeight;
    fetched = [];
    newRows = 0;
    list.replaceChildren();
    await older();
  }

  async function receive({ kind, logs }) {
    if (kind !== "block") return restart();
    const added = logs.filter((log) => log.height > newestHeight);
    newRows += added.length;
    if (newRows > MAX_NEW_ROWS) return restart();
    if (added.length > 0 && note.textContent === empty) refill(note);
    list.prepend(...(await Promise.all(added.reverse().map(row))));
  }

  function subscribe() {
    if (signal.aborted) return;
    const retry = () => setTimeout(subscribe, RETRY_MS);
    node.follow("logs", { filter }, (update) => enqueue(() => receive(update)), retry, signal);
    enqueue(restart);
  }

  subscribe();
  return [list, note, more];
}

/** Fetches the logs of a block range. A range with many logs is narrowed to its newest blocks. */
async function newestLogs(filter, from, to) {
  const request = { filter, from_height: from, to_height: to };
  let page = await node.call("synod_logs", from < to ? { ...request, limit: LOGS_PER_RANGE } : request);
  if (page.next_cursor !== null && from < to) return newestLogs(filter, Math.ceil((from + to) / 2), to);
  const logs = page.logs;
  while (page.next_cursor !== null) {
    page = await node.call("synod_logs", { ...request, cursor: page.next_cursor });
    logs.push(...page.logs);
  }
  return { logs, from };
}

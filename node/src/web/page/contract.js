// A contract: its token, its interface, its functions to call, and its events.

import { facts, make, problem, write } from "./dom.js";
import { bytes, grouped, shifted } from "./format.js";
import { interfaceOf, readOutput } from "./interfaces.js";
import { chain, node } from "./live.js";
import { block, shown } from "./names.js";
import { plain } from "./text.js";
import { event } from "./transaction.js";
import { functions } from "./functions.js";
import { interfaceForm } from "./paste.js";

/** How many blocks `synod_logs` looks at in one call. */
const BLOCKS = 1000;
/** How many such calls look for events before the reader is asked. */
const WINDOWS = 10;

export async function contract(address, signal) {
  const { code } = await node.call("synod_code", address);
  const own = interfaceOf(address);
  const calls = own
    ? functions(address, own.entries, signal)
    : make("p", { class: "quiet" }, "Paste its interface to call its functions.");
  return [
    facts([["Code", bytes((code.length - 2) / 2)], ...(await token(address))]),
    make("section", null, make("h2", null, "Interface"), interfaceForm(address), calls),
    make("section", null, make("h2", null, "Events"), events(address, signal)),
  ];
}

/** What the contract says of itself, if it is a token. */
async function token(address) {
  const ask = async (name, selector, type) => {
    const { succeeded, output } = await node.call("synod_call", { to: address, data: selector });
    const entry = { outputs: [{ name, type }] };
    return succeeded ? readOutput(entry, output)[0] : null;
  };
  const unknown = () => null;
  const [symbol, name, decimals, supply] = await Promise.all([
    ask("symbol", "0x95d89b41", "string").catch(unknown),
    ask("name", "0x06fdde03", "string").catch(unknown),
    ask("decimals", "0x313ce567", "uint8").catch(unknown),
    ask("totalSupply", "0x18160ddd", "uint256").catch(unknown),
  ]);
  if (!symbol) return [];
  const amount = supply && (decimals ? shifted(supply.value, Number(decimals.value)) : grouped(supply.value));
  return [
    ["Token", make("bdi", null, plain(symbol.value, 40)), name && [" ", shown(name.shape, name.value)]],
    amount && ["Supply", amount, " ", make("bdi", null, plain(symbol.value, 40))],
  ].filter(Boolean);
}

/** Its events, the newest first, and those that come. */
function events(address, signal) {
  const list = make("ol", { class: "events" });
  const note = make("p", { class: "quiet" });
  const more = make("button", { type: "button", onclick: () => older().catch(fail) }, "Look further back");
  let below = null;

  async function older() {
    more.disabled = true;
    // A node that began with a snapshot has no blocks up to its base.
    const base = chain.status.base_height && chain.status.base_height + 1;
    let found = [];
    for (let window = 0; window < WINDOWS && found.length === 0 && below >= base; window += 1) {
      const from = Math.max(below - BLOCKS + 1, base);
      found = await between(address, from, below);
      below = from - 1;
    }
    list.append(...found.reverse().map(told));
    const isEnd = below < base;
    more.hidden = isEnd;
    more.disabled = false;
    write(
      note,
      isEnd && !list.hasChildNodes()
        ? "It told nothing yet."
        : isEnd
          ? ""
          : `Blocks from ${grouped(below + 1)} on.`,
    );
  }

  function fail(error) {
    note.replaceChildren(problem(error));
  }

  function begin() {
    list.replaceChildren();
    below = chain.head.height;
    older().catch(fail);
  }
  const hear = ({ kind, logs }) => {
    if (kind !== "block") return begin();
    list.prepend(...logs.toReversed().map(told));
    write(note, "");
  };
  node.follow("logs", { filter: { addresses: [address], topics: [] } }, hear, begin, signal);
  begin();
  return make("div", null, list, note, more);
}

function told(log) {
  return make(
    "li",
    null,
    make("span", { class: "quiet" }, "block ", block(log.height), " "),
    event(log, false),
  );
}

async function between(address, from, to) {
  const logs = [];
  const request = { filter: { addresses: [address], topics: [] }, from_height: from, to_height: to };
  for (let cursor = null; ;) {
    const page = await node.call("synod_logs", cursor ? { ...request, cursor } : request);
    logs.push(...page.logs);
    cursor = page.next_cursor;
    if (cursor === null) return logs;
  }
}

// The block view: the header fields, the signers or the miner, and the transactions.

import { reversed } from "./bytes.js";
import { copyable, facts, make } from "./dom.js";
import { bytes, counted, grouped, gwei } from "./format.js";
import { chain, node } from "./live.js";
import { account, money } from "./names.js";
import { findBlock } from "./search.js";
import { stateOf } from "./states.js";
import { plain } from "./text.js";
import { date, since } from "./time.js";
import { look, record, row } from "./transactions.js";

const PAGE = 25;

export async function show(view, name, signal) {
  await chain.known();
  const block = await findBlock(name || "latest");
  const { height, hash, time, header, commitment, transactions, size, depth, reward } = block;
  view.append(
    make(
      "div",
      { class: "title" },
      make("h1", null, `Block ${grouped(height)}`),
      stateOf({ height, hash, isOff: depth === 0 }, signal),
      neighbours(height, signal),
    ),
    facts([
      ["Time", date(time), " · ", since(time)],
      ["Hash", copyable(hash, "the hash")],
      ["Hash in Ethereum tools", copyable(reversed(hash), "the hash that Ethereum tools use")],
      height > 0 && ["Parent", make("a", { href: `#/block/${header.parent}`, class: "code" }, header.parent)],
      [
        "Gas",
        `${grouped(commitment.gas_used)} used of ${grouped(commitment.gas_limit)}, at a base fee of ${gwei(commitment.base_fee)}`,
      ],
      ["Size", bytes(size)],
      ...(height === 0 ? [] : chain.hasCommittee ? await votes(block) : mined(block, reward)),
      ["State root", copyable(commitment.state_root, "the state root")],
    ]),
  );
  view.append(
    make(
      "section",
      null,
      make("h2", null, counted(transactions.length, "transaction")),
      await pages(transactions, time),
    ),
  );
}

async function votes({ height, commitment }) {
  const { members } = chain.committee ?? (await node.call("synod_validators"));
  const proposer = ["Proposed by", account(commitment.proposer)];
  try {
    const certificate = await node.call("synod_certificate", height);
    const names = certificate.signers.map((index) => plain(members[index]?.name ?? `member ${index}`, 40));
    const vouches =
      certificate.height === height ? "" : `; certified with block ${grouped(certificate.height)}`;
    return [
      proposer,
      [
        "Signed by",
        make("bdi", null, names.join(", ")),
        make(
          "span",
          { class: "quiet" },
          ` (a certificate needs only ${counted(certificate.quorum, "signature")}${vouches})`,
        ),
      ],
    ];
  } catch {
    return [proposer];
  }
}

function mined({ header, commitment }, reward) {
  return [
    ["Mined by", account(commitment.fee_recipient), " for a reward of ", money(reward)],
    ["Nonce", `${grouped(header.nonce)}, extra nonce ${grouped(commitment.extra_nonce)}`],
  ];
}

/** Links to the previous and next blocks. The arrow keys follow the same links. */
function neighbours(height, signal) {
  const older = height > (chain.status.base_height || 0) ? `#/block/${height - 1}` : null;
  const newer = height < chain.head.height ? `#/block/${height + 1}` : null;
  addEventListener(
    "keydown",
    ({ key, target, altKey, ctrlKey, metaKey }) => {
      if (altKey || ctrlKey || metaKey || target.matches("input, textarea, select")) return;
      const next = { ArrowLeft: older, ArrowRight: newer }[key];
      if (next) location.hash = next;
    },
    { signal },
  );
  const arrow = (href, label, sign) =>
    make(
      "a",
      {
        class: "arrow",
        href,
        "aria-label": label,
        title: `${label} (${sign} key)`,
        "aria-disabled": href ? null : "true",
      },
      sign,
    );
  return make(
    "span",
    { class: "neighbours" },
    arrow(older, "Older block", "←"),
    arrow(newer, "Newer block", "→"),
  );
}

/** The block's transactions, loaded one page at a time. */
async function pages(ids, time) {
  const list = make("ul", { class: "rows" });
  const more = make("button", { type: "button", onclick: () => extend() });
  async function extend() {
    more.disabled = true;
    const shown = list.children.length;
    const found = await look(ids.slice(shown, shown + PAGE));
    list.append(...found.map((view) => row(record(view, time))));
    const left = ids.length - list.children.length;
    more.textContent = `Show ${Math.min(left, PAGE)} more of ${grouped(left)}`;
    more.hidden = left === 0;
    more.disabled = false;
  }
  await extend();
  return make("div", null, list, more);
}

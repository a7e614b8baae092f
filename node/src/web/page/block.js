// The block view: the header fields, the signers or the miner, and the transactions.

import { reversed } from "./bytes.js";
import { derive } from "./derive.js";
import { copyable, facts, make, problem, refill } from "./dom.js";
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
  let reference = name || "latest";
  await derive(view, signal, {
    async read() {
      const block = await findBlock(reference);
      // A tag such as `latest` would otherwise replace the block while the user reads it.
      if (!/^0x/i.test(reference)) reference = String(block.height);
      const needsCertificate = chain.hasCommittee && block.height > 0;
      return { block, needsCertificate, certificate: needsCertificate ? await certificateOf(block) : null };
    },
    dependsOn({ block, needsCertificate, certificate }) {
      if (needsCertificate && !certificate) return "mempool";
      return block.settled && block.depth > 0 ? "branch" : "tip";
    },
    // The transactions of a removed block can enter any later block.
    identity: ({ block, certificate }) => [
      block.hash,
      block.depth > 0 || chain.head.hash,
      certificate?.certificate,
    ],
    render: content,
    renderError: (error) => [make("h1", null, "Block"), problem(error)],
  });
}

/** The certificate that makes a block final, or `null` if there is none yet. */
async function certificateOf({ height }) {
  try {
    return await node.call("synod_certificate", height);
  } catch (error) {
    if (["not_found", "pruned"].includes(error.code)) return null;
    throw error;
  }
}

async function content({ block, certificate }, signal) {
  const { height, hash, time, header, commitment, transactions, size, depth, reward } = block;
  return [
    make(
      "div",
      { class: "title" },
      make("h1", null, `Block ${grouped(height)}`),
      stateOf({ height, isOff: depth === 0 }, signal),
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
      ...(height === 0 ? [] : chain.hasCommittee ? votes(block, certificate) : mined(block, reward)),
      ["State root", copyable(commitment.state_root, "the state root")],
    ]),
    make(
      "section",
      null,
      make("h2", null, counted(transactions.length, "transaction")),
      await pages(transactions, time),
    ),
  ];
}

function votes({ height, commitment }, certificate) {
  const proposer = ["Proposed by", account(commitment.proposer)];
  if (!certificate) return [proposer];
  // The signers' indexes refer to the block's own committee, which may not be the current one.
  const names = certificate.signer_names.map((name) => plain(name, 40));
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
}

function mined({ header, commitment }, reward) {
  return [
    ["Mined by", account(commitment.fee_recipient), " for a reward of ", money(reward)],
    ["Nonce", `${grouped(header.nonce)}, extra nonce ${grouped(commitment.extra_nonce)}`],
  ];
}

/** Links to the previous and next blocks. The arrow keys follow the same links. */
function neighbours(height, signal) {
  const older = () => (height > (chain.status.base_height || 0) ? `#/block/${height - 1}` : null);
  const newer = () => (height < chain.head.height ? `#/block/${height + 1}` : null);
  addEventListener(
    "keydown",
    ({ key, target, altKey, ctrlKey, metaKey }) => {
      if (altKey || ctrlKey || metaKey || target.matches("input, textarea, select")) return;
      const next = { ArrowLeft: older, ArrowRight: newer }[key]?.();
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
  const links = make("span", { class: "neighbours" });
  const update = () => refill(links, arrow(older(), "Older block", "←"), arrow(newer(), "Newer block", "→"));
  for (const event of ["status", "blocks"]) chain.addEventListener(event, update, { signal });
  update();
  return links;
}

/** The block's transactions, loaded one page at a time. */
async function pages(ids, time) {
  const list = make("ul", { class: "rows" });
  const more = make("button", { type: "button", onclick });
  const failure = make("div", { role: "status" });
  async function onclick() {
    more.disabled = true;
    refill(failure);
    await extend().catch((error) => refill(failure, problem(error)));
    more.disabled = false;
  }
  async function extend() {
    const shown = list.children.length;
    const found = await look(ids.slice(shown, shown + PAGE));
    list.append(...found.map((view) => row(record(view, time))));
    const left = ids.length - list.children.length;
    more.textContent = `Show ${Math.min(left, PAGE)} more of ${grouped(left)}`;
    more.hidden = left === 0;
  }
  await extend();
  return make("div", null, list, failure, more);
}

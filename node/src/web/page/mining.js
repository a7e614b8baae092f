// The Ordering view under proof of work: recent miners, the network's hash rate, and abandoned branches.

import { draw, facts, make, refill } from "./dom.js";
import { earnings } from "./earnings.js";
import { counted, grouped, rate } from "./format.js";
import { chain, node } from "./live.js";
import { account } from "./names.js";
import { since } from "./time.js";
import { inTurns } from "./turns.js";

/** How many blocks the branch diagram shows. */
const COLUMNS = 24;
/** How many blocks the hash rate is averaged over. */
const SPAN = 60;
const COLOURS = 6;

/** The number of each miner's colour. */
const colours = new Map();

export function mining(view, signal) {
  const [figures, miners, branches] = ["div", "section", "section"].map((name) => make(name));
  view.append(figures, miners, branches);
  const own = chain.status.mining?.reward_to;
  if (own)
    figures.after(
      make("section", null, make("h2", null, "Rewards of ", account(own)), earnings(own, signal)),
    );
  let speed = null;
  const update = () => {
    const shares = byMiner();
    refill(figures, ...summary(speed));
    refill(
      miners,
      make("h2", null, `Miners of the last ${counted(chain.blocks.length, "block")}`),
      ...table(shares),
    );
    refill(branches, make("h2", null, "Branches"), ...tree());
  };
  for (const event of ["status", "blocks"]) chain.addEventListener(event, update, { signal });
  const remeasure = inTurns(async () => {
    speed = await measure();
    update();
  });
  chain.addEventListener("blocks", remeasure, { signal });
  remeasure();
  update();
}

/** Estimates the network's hash rate and block interval from recent blocks. */
async function measure() {
  const [newest, oldest] = [chain.blocks[0], chain.blocks[Math.min(SPAN, chain.blocks.length) - 1]];
  if (!newest || newest.time <= oldest.time) return null;
  const [last, first] = await Promise.all(
    [newest, oldest].map(({ hash }) => node.call("synod_block", hash, false)),
  );
  const [work, seconds] = [BigInt(last.work) - BigInt(first.work), (newest.time - oldest.time) / 1000];
  return { hashes: Number(work) / seconds, spacing: seconds / (newest.height - oldest.height) };
}

function summary(speed) {
  const { mining: own, waits_for: waits, head } = chain.status;
  const unmeasured = head.height < 2 ? "measured after two blocks" : "being measured";
  return [
    make("p", { class: "quiet" }, `The node is waiting for ${waits}.`),
    facts([
      ["Network hash rate", speed ? `about ${rate(speed.hashes)}` : unmeasured],
      speed && ["Block interval", `${speed.spacing.toFixed(1)} s`],
      own && [
        "Work per block",
        `about ${rate(Number(own.difficulty)).replace(" H/s", " hashes").replace("H/s", " hashes")}`,
      ],
      [
        "This node",
        own?.enabled
          ? `${rate(own.hash_rate)} with ${counted(own.threads, "thread")}; found ${counted(own.blocks_found, "block")}`
          : "not mining",
      ],
    ]),
  ];
}

/** The miners and their block counts, in descending order. */
function byMiner() {
  const found = new Map();
  for (const { fee_recipient: miner } of chain.blocks) found.set(miner, (found.get(miner) ?? 0) + 1);
  return [...found].sort(([, one], [, other]) => other - one);
}

/**
 * A miner's colour class, which is stable while the miner has a block in `blocks`. The address selects the colour, or
 * the next free colour if that one is taken.
 */
export function colour(miner, blocks = [...chain.blocks, ...chain.left]) {
  if (!colours.has(miner)) {
    const shown = new Set(blocks.map((block) => block.fee_recipient));
    for (const other of colours.keys()) if (!shown.has(other)) colours.delete(other);
    const [own, taken] = [Number(BigInt(miner) % BigInt(COLOURS)), new Set(colours.values())];
    const choices = Array.from({ length: COLOURS }, (_, step) => (own + step) % COLOURS);
    colours.set(miner, choices.find((one) => !taken.has(one)) ?? own);
  }
  return `miner${colours.get(miner)}`;
}

function table(shares) {
  if (shares.length === 0) return [make("p", { class: "empty" }, "No blocks have been mined yet.")];
  return [
    make(
      "ul",
      { class: "shares" },
      shares.slice(0, 20).map(([miner, count]) => {
        const bar = make("i", { class: colour(miner) });
        const part = (100 * count) / chain.blocks.length;
        bar.style.width = `${part}%`;
        return make(
          "li",
          null,
          account(miner),
          make("span", { class: "number" }, `${counted(count, "block")} (${part.toFixed(0)} %)`),
          make("span", { class: "bar" }, bar),
        );
      }),
    ),
  ];
}

/** Draws recent blocks as a line of dots, with abandoned blocks below them. */
function tree() {
  const [main, left] = [chain.blocks.slice(0, COLUMNS), chain.left];
  const top = main[0]?.height ?? 0;
  const x = (height) => 10 + 20 * (COLUMNS - 1 - (top - height));
  const side = left.filter(
    ({ height, hash }) => top - height < COLUMNS && !main.some((one) => one.hash === hash),
  );
  const dot = (one, y) =>
    draw(
      "a",
      { href: `#/block/${one.hash}`, tabindex: -1 },
      draw(
        "circle",
        { class: colour(one.fee_recipient), cx: x(one.height), cy: y, r: 6 },
        draw("title", null, `block ${grouped(one.height)}`),
      ),
    );
  const line = (one, from, to) =>
    draw("path", { d: `M${x(one.height) - 20} ${from}L${x(one.height)} ${to}` });
  const isFork = ({ parent }) => !side.some(({ hash }) => hash === parent);
  const picture = draw(
    "svg",
    { class: "branches", viewBox: `0 0 ${20 * COLUMNS} 56`, "aria-hidden": "true" },
    main.map((one) => line(one, 14, 14)),
    side.map((one) => line(one, isFork(one) ? 14 : 42, 42)),
    main.map((one) => dot(one, 14)),
    side.map((one) => dot(one, 42)),
  );
  const { side_headers: known } = chain.status.facts;
  const note =
    left.length === 0
      ? "There has been no reorganisation since this node started."
      : `Recent reorganisations removed ${counted(left.length, "block")} from the chain.`;
  return [
    picture,
    make(
      "p",
      { class: "quiet" },
      note,
      Number(known) > 0 && ` The node knows ${counted(Number(known), "header")} of other branches.`,
    ),
    left.length > 0 &&
      make(
        "ul",
        { class: "plain" },
        left
          .slice(0, 10)
          .map((one) =>
            make(
              "li",
              null,
              make("a", { href: `#/block/${one.hash}` }, `block ${grouped(one.height)}`),
              " by ",
              account(one.fee_recipient),
              " was removed ",
              since(one.at),
            ),
          ),
      ),
  ].filter(Boolean);
}

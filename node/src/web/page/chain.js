// The state that all views share: the node's status, the newest blocks, the committee, and recent leader changes.

import { now, setClock } from "./time.js";

/** How many blocks are kept. */
export const KEPT = 200;
const STATUS_MS = 1000;
/** Updates that arrive within this interval are rendered together. */
const TOGETHER_MS = 100;
const BRANCH_WARNINGS = ["isolated", "private_branch", "peer_ahead"];

export class Chain extends EventTarget {
  #node;
  #pending = null;
  #polls = 0;

  /** The result of `synod_status`; `null` until the first response. */
  status = null;
  /** `synod_validators`; `null` under proof of work. */
  committee = null;
  /** Recent blocks, newest first. */
  blocks = [];
  /** The highest settled height. Under a committee, settled blocks are final. */
  settled = 0;
  /** The blocks that recent reorganisations removed, newest first. */
  left = [];
  /** The recent leaders that the node remembers, newest first. */
  leaders = [];

  constructor(node) {
    super();
    this.#node = node;
    this.#poll();
    this.#follow();
    this.#followSettled();
  }

  /** The latest block. A subscription may deliver it before the next status does. */
  get head() {
    const [newest] = this.blocks;
    const head = this.status?.head;
    return newest && newest.height >= (head?.height ?? 0) ? newest : head;
  }

  get hasCommittee() {
    return this.status?.ordering !== "pow";
  }

  /** True if the node warns that the network may not share its newest mined blocks. */
  get mayBeOnOwnBranch() {
    return !this.hasCommittee && (this.status.concerns ?? []).some(({ code }) => BRANCH_WARNINGS.includes(code));
  }

  isSettled(height) {
    return height <= this.settled;
  }

  /** Resolves when the status is known. */
  async known() {
    while (!this.status) await new Promise((done) => this.addEventListener("status", done, { once: true }));
    return this.status;
  }

  async #poll() {
    for (;;) {
      // Errors are ignored, because the next poll follows soon.
      if (!document.hidden || !this.status) await this.#refresh().catch(() => {});
      await new Promise((done) => setTimeout(done, STATUS_MS));
    }
  }

  async #refresh() {
    const status = await this.#node.call("synod_status");
    // Reload if the network was reset, or if the node now runs a release with a different explorer.
    const isOther = (name) => this.status && this.status[name] !== status[name];
    if (isOther("genesis_hash") || isOther("version")) location.reload();
    setClock(status.clock);
    this.status = status;
    this.settled = status.settled_height;
    if (this.#polls++ % 2 === 0) {
      const { leaders, lost } = await this.#node.call("synod_recent");
      [this.leaders, this.left] = [leaders, lost];
      if (this.hasCommittee) this.committee = await this.#node.call("synod_validators");
    }
    this.dispatchEvent(new Event("status"));
  }

  async #follow() {
    const status = await this.known();
    const from = Math.max(status.base_height, status.head.height - KEPT);
    try {
      const begin = await this.#node.call("synod_block", from, false);
      this.blocks = [];
      const options = { cursor: `${begin.height}:${begin.hash}` };
      this.#node.follow(
        "blocks",
        options,
        (event) => this.#hear(event),
        () => this.#follow(),
      );
    } catch {
      // The block was pruned meanwhile, or the node is busy.
      setTimeout(() => this.#follow(), STATUS_MS);
    }
  }

  /** Subscribes to finality. A committee certifies a block within milliseconds, long before the next status poll. */
  #followSettled() {
    const hear = ({ kind, block }) => {
      this.settled = kind === "settled" ? block.height : block.height - 1;
      this.#tell();
    };
    this.#node.follow("settled", {}, hear, () => this.#followSettled());
  }

  #hear({ kind, block }) {
    if (kind === "block") this.blocks = [block, ...this.blocks].slice(0, KEPT);
    else {
      const isOther = (one) => one.hash !== block.hash;
      this.blocks = this.blocks.filter(isOther);
      this.left = [{ ...block, at: now() }, ...this.left.filter(isOther)].slice(0, KEPT);
    }
    this.#tell();
  }

  #tell() {
    this.#pending ??= setTimeout(() => {
      this.#pending = null;
      this.dispatchEvent(new Event("blocks"));
    }, TOGETHER_MS);
  }
}

/** The current leader and round, and the number of failed elections since the last decision. */
export function leadership({ facts }) {
  const find = (...names) => names.map((name) => facts[name]).find((value) => value !== undefined);
  const leader = Number(find("primary", "leader") ?? NaN);
  return {
    leader: Number.isInteger(leader) ? leader : null,
    name: "view" in facts ? "view" : "zab_epoch" in facts ? "epoch" : "ballot",
    round: find("view", "zab_epoch", "ballot") ?? "none",
    failed: Number(find("failed_views", "failed_ballots", "failed_attempts") ?? 0),
  };
}

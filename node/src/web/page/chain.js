// The state that all views share: the node's status, the newest blocks, the committee, and recent leader changes.
//
// The event `status` follows each poll, `blocks` follows new or settled blocks, and `branch` reports that blocks may
// have been removed. `responsiveness` reports a change of `isResponsive`.

import { now, setClock } from "./time.js";
import { inTurns } from "./turns.js";

/** How many blocks are kept. */
export const KEPT = 200;
const STATUS_MS = 1000;
/** A node that takes longer for a poll counts as not responding. */
const OVERDUE_MS = 10_000;
/** Updates that arrive within this interval are rendered together. */
const TOGETHER_MS = 100;
const BRANCH_WARNINGS = ["isolated", "private_branch", "peer_ahead"];
/** The concerns which mean that too few members take part. */
export const QUORUM_WARNINGS = ["no_quorum", "quorum_lost"];
/** The mempool's reason for a transaction that only needs a block. */
const READY_REASON = "it waits for its sender's turn in a block";

export class Chain extends EventTarget {
  #node;
  #pending = null;
  #polls = 0;
  /** The number of the connection over which the last status arrived. */
  #connection = null;
  /** Ends the subscriptions; `null` if they must be started. */
  #subscriptions = null;

  /** @type {any} The result of `synod_status`; `null` until the first response. */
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
  /**
   * Increases whenever blocks may have left the chain: in a reorganisation, and with each new connection, because the
   * node may have been restored meanwhile. Whatever was read under an earlier value must be read again.
   */
  branch = 0;
  /** False while the status is out of date, because the node is unreachable or hangs. */
  isResponsive = true;

  constructor(node) {
    super();
    this.#node = node;
    setInterval(this.#poll, STATUS_MS);
    document.addEventListener("visibilitychange", this.#poll);
    node.addEventListener("change", () => (node.isOpen ? this.#poll() : this.#setResponsive(false)));
    this.#poll();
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
    return (
      !this.hasCommittee && (this.status.concerns ?? []).some(({ code }) => BRANCH_WARNINGS.includes(code))
    );
  }

  /** Why a transaction is pending. The mempool gives `reason` without knowing whether blocks can be made at all. */
  pendingReason(reason) {
    if (reason !== READY_REASON) return reason;
    const concerns = this.status.concerns ?? [];
    if (concerns.some(({ code }) => QUORUM_WARNINGS.includes(code))) return "the committee has no quorum";
    return concerns.find(({ stops }) => stops)?.sentence ?? reason;
  }

  isSettled(height) {
    return height <= this.settled;
  }

  /** Resolves when the status is known. */
  async known() {
    while (!this.status) await new Promise((done) => this.addEventListener("status", done, { once: true }));
    return this.status;
  }

  #poll = inTurns(async () => {
    if (document.hidden && this.status) return;
    const overdue = setTimeout(() => this.#setResponsive(false), OVERDUE_MS);
    try {
      await this.#refresh();
      this.#setResponsive(true);
      this.dispatchEvent(new Event("status"));
    } catch {
      this.#setResponsive(false);
    }
    clearTimeout(overdue);
  });

  async #refresh() {
    const status = await this.#node.call("synod_status");
    // Reload if the network was reset, or if the node now runs a release with a different explorer.
    const isOther = (name) => this.status && this.status[name] !== status[name];
    if (isOther("genesis_hash") || isOther("version")) location.reload();
    const hasReconnected = this.#connection !== null && this.#connection !== this.#node.connections;
    // The committee can change with any block, and the status names its leader only by an index.
    const mayHaveChanged = !this.isResponsive || status.head.hash !== this.status?.head.hash;
    setClock(status.clock);
    this.status = status;
    this.settled = status.settled_height;
    this.#connection = this.#node.connections;
    if (hasReconnected) this.#startOver();

    // A node that repairs its storage serves only its status.
    if (status.facts.serves_chain === "false") return this.#forgetConnections();
    // The next poll retries if the first block was pruned meanwhile.
    if (!this.#subscriptions) await this.#subscribe().catch(() => {});
    if (this.#polls++ % 2 === 0 || mayHaveChanged)
      await this.#refreshConsensus().catch(() => this.#forgetConnections());
  }

  async #refreshConsensus() {
    const [{ leaders, lost }, committee] = await Promise.all([
      this.#node.call("synod_recent"),
      this.hasCommittee ? this.#node.call("synod_validators") : null,
    ]);
    this.leaders = leaders;
    this.left = lost;
    this.committee = committee;
  }

  #setResponsive(isResponsive) {
    if (isResponsive === this.isResponsive) return;
    this.isResponsive = isResponsive;
    if (!isResponsive) this.#forgetConnections();
    this.dispatchEvent(new Event("responsiveness"));
  }

  /** Marks all members as not visible, because the node no longer reports which of them are online. */
  #forgetConnections() {
    for (const member of this.committee?.members ?? [])
      Object.assign(member, { connected: false, stalled: false, lagging: false, votes: undefined });
  }

  async #subscribe() {
    const from = Math.max(this.status.base_height, this.status.head.height - KEPT);
    const begin = await this.#node.call("synod_block", from, false);
    this.#subscriptions = new AbortController();
    const { signal } = this.#subscriptions;
    const lost = () => this.#startOver();
    const options = { cursor: `${begin.height}:${begin.hash}` };
    this.#node.follow("blocks", options, (event) => this.#hearBlock(event), lost, signal);
    // A committee certifies a block within milliseconds, long before the next poll.
    this.#node.follow("settled", {}, (event) => this.#hearSettled(event), lost, signal);
  }

  /** Discards the known blocks. The next poll subscribes again. */
  #startOver() {
    this.#subscriptions?.abort();
    this.#subscriptions = null;
    this.blocks = [];
    this.#leaveBranch();
  }

  #hearSettled({ kind, block }) {
    this.settled = kind === "settled" ? block.height : block.height - 1;
    this.#tell();
  }

  #hearBlock({ kind, block }) {
    if (kind === "block") {
      this.blocks = [block, ...this.blocks].slice(0, KEPT);
      this.#tell();
      return;
    }
    const isOther = (one) => one.hash !== block.hash;
    this.blocks = this.blocks.filter(isOther);
    this.left = [{ ...block, at: now() }, ...this.left.filter(isOther)].slice(0, KEPT);
    this.#leaveBranch();
    // The status may still name the removed block as the head.
    this.#poll();
  }

  #leaveBranch() {
    this.branch += 1;
    this.dispatchEvent(new Event("branch"));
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

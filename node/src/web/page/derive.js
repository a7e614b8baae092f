// Keeps a part of a view equal to what the node reports now.
//
// No result is permanent. A reorganisation removes mined blocks, and `synod testnet restore` removes even final ones.
// A view therefore never stores an outcome. It passes `derive` one function that reads from the node and one that
// renders the result, and both run again when the chain changes.

import { problem, refill, replace } from "./dom.js";
import { chain } from "./live.js";
import { namesVersion } from "./names.js";
import { inTurns } from "./turns.js";

/** The pause after a failure, unless the chain changes. */
const RETRY_MS = 3000;

/**
 * What can outdate a result.
 * - `branch`: only the removal of blocks. This fits facts about settled blocks.
 * - `tip`: also a new block, or a block that becomes settled.
 * - `mempool`: also changes that no event announces, so the result is read again with every status.
 * @typedef {"branch" | "tip" | "mempool"} Dependency
 */

/**
 * @template T
 * @typedef {object} Derivation
 * @property {() => T | Promise<T>} read
 * @property {(result: T, signal: AbortSignal) => unknown} render Returns the element's children, or a promise of
 *   them. `signal` aborts when they are replaced.
 * @property {Dependency | ((result: T) => Dependency)} [dependsOn] The default is `tip`.
 * @property {(result: T) => unknown} [identity] The parts of a result whose change needs a new rendering.
 * @property {(error: any) => unknown} [renderError]
 * @property {number} [pauseMs] The minimum time between expensive reads, unless blocks were removed.
 * @property {boolean} [hasForms] True if a changed name must not cause a new rendering, which would erase input.
 */

/**
 * Fills `element`, and keeps it current until `signal` aborts. Failures are shown in the element, and retried.
 * Resolves after the first attempt, to a function that reads again at once.
 * @template T
 * @param {Element} element
 * @param {AbortSignal} signal
 * @param {Derivation<T>} derivation
 */
export async function derive(element, signal, derivation) {
  const {
    read,
    render,
    dependsOn = "tip",
    renderError = problem,
    pauseMs = 0,
    hasForms = false,
  } = derivation;
  const identity = derivation.identity ?? ((result) => result);
  /**
   * What the element shows, and the state of the chain when that was read.
   * @type {?{ key: string, dependency: Dependency, state: ReturnType<typeof currentState> }}
   */
  let shown = null;
  /**
   * The state of the chain at the last attempt, if that failed.
   * @type {?ReturnType<typeof currentState>}
   */
  let failed = null;
  let content = new AbortController();
  let isRequested = false;

  function currentState() {
    const tip = `${chain.head.hash} ${chain.settled}`;
    return { branch: chain.branch, tip, names: hasForms ? 0 : namesVersion(), time: performance.now() };
  }

  function isOutdated() {
    const now = currentState();
    if (isRequested) return true;
    if (failed)
      return now.branch !== failed.branch || now.tip !== failed.tip || now.time > failed.time + RETRY_MS;
    if (!shown) return true;
    if (now.branch !== shown.state.branch || now.names !== shown.state.names) return true;
    if (now.time < shown.state.time + pauseMs) return false;
    return shown.dependency === "mempool" || (shown.dependency === "tip" && now.tip !== shown.state.tip);
  }

  async function attempt() {
    const state = currentState();
    const wasRequested = isRequested;
    isRequested = false;
    try {
      const result = await read();
      let key = JSON.stringify([identity(result), state.names]);
      if (key !== shown?.key && !signal.aborted) {
        await show(result);
        // A rendering makes further requests, and may have mixed two branches.
        if (chain.branch !== state.branch) key = "";
      }
      shown = { key, state, dependency: typeof dependsOn === "function" ? dependsOn(result) : dependsOn };
      failed = null;
    } catch (error) {
      failed = state;
      // A result from the same branch is merely old. Any other result may be false, and must not stay.
      const mayStay = shown?.state.branch === chain.branch && !wasRequested;
      if (!mayStay || /** @type {any} */ (error).code === "not_found") showFailure(error);
    }
  }

  /** @param {T} result */
  async function show(result) {
    const next = new AbortController();
    signal.addEventListener("abort", () => next.abort(), { signal: next.signal });
    try {
      const children = await render(result, next.signal);
      if (!signal.aborted) replace(element, children);
    } catch (error) {
      next.abort();
      throw error;
    }
    content.abort();
    content = next;
  }

  /** @param {any} error */
  function showFailure(error) {
    if (signal.aborted) return;
    shown = null;
    content.abort();
    refill(element, renderError(error));
  }

  const update = inTurns(async () => {
    if (!signal.aborted && isOutdated()) await attempt();
  });

  await attempt();
  for (const event of ["blocks", "status"]) chain.addEventListener(event, update, { signal });
  return () => {
    isRequested = true;
    return update();
  };
}

/**
 * What can outdate a result of `synod_transaction`.
 * @param {{ status: string, settled: boolean }} found
 * @returns {Dependency}
 */
export function transactionDependency({ status, settled }) {
  if (status !== "included") return "mempool";
  return settled ? "branch" : "tip";
}

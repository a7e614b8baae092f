// Reads a result of `synod_trace`: the order of its calls and events, and the code that each of them met.

import { identify, prepareDecoding } from "./catalogue.js";
import { chain, node } from "./live.js";

/**
 * @typedef {import("./catalogue.js").Contract} Contract
 * @typedef {{ address: string, topics: string[], data: string }} Log
 * @typedef {object} Call The fields of a traced call that this module reads.
 * @property {?number} parent
 * @property {string} kind
 * @property {string} address
 * @property {string} code_address
 * @property {string[]} [implementations] The code to which the call forwarded its input.
 * @property {Log[]} logs
 * @property {number[]} log_positions For each log, how many subcalls had started before it.
 * @property {?string} self_destructed_to
 * @property {boolean} succeeded
 * @property {boolean} undone
 * @typedef {{ calls: Call[] }} Trace
 * @typedef {{ kind: "call" | "log" | "self-destruct" | "failure", index: number, log?: Log }} Step `index` selects the call.
 */

/**
 * The last result of `traceOf`. A list of events can have hundreds of rows from one transaction.
 * @type {{ key: string, trace: Promise<Trace> } | undefined}
 */
let lastTrace;

/**
 * Lists the calls, events, self-destructs and failures of a trace in the order in which they happened.
 * @param {Trace} trace
 */
export function stepsOf({ calls }) {
  /** @type {Step[]} */
  const steps = [];
  /** @type {{ index: number, subcalls: number, listedLogs: number }[]} */
  const stack = [];

  /** @param {number} subcalls Lists the logs that the innermost call emitted before it started more subcalls. */
  function listLogs(subcalls) {
    const frame = stack[stack.length - 1];
    const { logs, log_positions: positions } = calls[frame.index];
    while (frame.listedLogs < logs.length && positions[frame.listedLogs] <= subcalls) {
      steps.push({ kind: "log", index: frame.index, log: logs[frame.listedLogs] });
      frame.listedLogs += 1;
    }
  }

  /** @param {?number} parent */
  function returnTo(parent) {
    while (stack.length > 0 && stack[stack.length - 1].index !== parent) {
      const { index } = stack[stack.length - 1];
      listLogs(Infinity);
      if (calls[index].self_destructed_to) steps.push({ kind: "self-destruct", index });
      if (!calls[index].succeeded) steps.push({ kind: "failure", index });
      stack.pop();
    }
  }

  calls.forEach((call, index) => {
    returnTo(call.parent);
    const caller = stack.at(-1);
    if (caller) {
      listLogs(caller.subcalls);
      caller.subcalls += 1;
    }
    steps.push({ kind: "call", index });
    stack.push({ index, subcalls: 0, listedLogs: 0 });
  });
  returnTo(null);
  return steps;
}

/**
 * For each log of a receipt, the contract that its address was at that moment, and the code that emitted it. The
 * state after the block stands in if the trace is missing or incomplete.
 * @param {Log[]} logs
 * @param {?Trace} trace
 * @param {number | string} height
 */
export async function emittersOf(logs, trace, height) {
  const calls = trace?.calls ?? [];
  const emitted = stepsOf({ calls }).filter(({ kind, index }) => kind === "log" && !calls[index].undone);
  if (emitted.length !== logs.length) {
    const contracts = await prepareDecoding(logs, height);
    return contracts.map((contract) => ({ owner: contract, code: contract }));
  }
  const ownerItems = emitted.map(({ index }) => codeOf(storageOwner(calls, calls[index])));
  const codeItems = emitted.map(({ index }, at) => ({ ...logs[at], ...codeOf(calls[index]) }));
  const [owners, codes] = await Promise.all([
    prepareDecoding(ownerItems, height),
    prepareDecoding(codeItems, height),
  ]);
  return owners.map((owner, at) => ({ owner, code: codes[at] }));
}

/**
 * The code that a call ran, as an item for `prepareDecoding`.
 * @param {Call} call
 */
export function codeOf({ code_address: address, implementations }) {
  return { address, implementations };
}

/**
 * The contract that a listed transaction met at an address. A proxy may have been upgraded since, even later in the
 * same block. Only that last case needs a trace, for which the node executes the block again.
 * @param {string} address
 * @param {{ id: string, height: ?number, log?: Log }} transaction With `log`, the code that emitted it is returned.
 * @returns {Promise<Contract | undefined>}
 */
export async function contractDuring(address, { id, height, log }) {
  const latest = await identify(address);
  if (!height || !latest?.layers[0].forwarding) return latest;
  const [before, after] = await Promise.all([identify(address, height - 1), identify(address, height)]);
  if (targetsOf(before) === targetsOf(after)) return after;
  const { calls } = await traceOf(id, height);
  const call = log
    ? calls.find(({ undone, logs }) => !undone && logs.some((one) => isSameLog(one, log)))
    : calls[0];
  return call ? identify(call.code_address, height, call.implementations) : after;
}

/**
 * A transaction's trace, which is empty if the node cannot trace it.
 * @param {string} id
 * @param {number} height
 */
function traceOf(id, height) {
  const key = `${id} ${height} ${chain.branch}`;
  if (lastTrace?.key !== key)
    lastTrace = { key, trace: node.call("synod_trace", id).catch(() => ({ calls: [] })) };
  return lastTrace.trace;
}

/**
 * The nearest call, at or above `call`, that ran on its own account's storage.
 * @param {Call[]} calls
 * @param {Call} call
 */
function storageOwner(calls, call) {
  let owner = call;
  while (owner.code_address !== owner.address && owner.parent !== null) owner = calls[owner.parent];
  return owner;
}

/** @param {Contract | undefined} contract */
function targetsOf(contract) {
  return contract?.layers.map(({ address }) => address).join();
}

/**
 * @param {Log} one
 * @param {Log} other
 */
function isSameLog(one, other) {
  return (
    one.address === other.address && one.data === other.data && one.topics.join() === other.topics.join()
  );
}

// Looks contracts and selectors up in the node's catalogue of ABIs.
//
// Results are kept only for the current view, because a reset or an upgrade changes the code behind an address. A view
// awaits the lookups that it needs, and then decodes synchronously.

import { readInterface } from "./declarations.js";
import { node } from "./live.js";

/**
 * @typedef {ReturnType<typeof readInterface>} Declarations
 * @typedef {object} CodeLayer One account in a chain of proxies, as `synod_contract` returns it.
 * @property {string} address
 * @property {?string} code_hash
 * @property {?("proxy" | "clone" | "delegation")} forwarding
 * @property {?string} beacon
 * @property {{ name: string, abi: object[], entries: Declarations }[]} matches
 * @typedef {{ label: ?string, layers: CodeLayer[] }} Contract
 */

/** The maximum number of lookups that a view keeps. */
const MAX_CACHED_LOOKUPS = 2000;
/** The maximum number of distinct lookups for one list. One transaction can call thousands of addresses. */
const MAX_PER_LIST = 200;

/**
 * The lookups of the current view, oldest first, by lowercase address or by selector.
 * @type {Map<string, { done: Promise<void>, result?: any }>}
 */
const lookups = new Map();

export function forgetLookups() {
  lookups.clear();
}

/**
 * Looks up the code at an address after a block. The latest code stands in if that block's state is pruned.
 * @param {string} address
 * @param {number | string} block
 * @returns {Promise<Contract | undefined>}
 */
export async function identify(address, block = "latest") {
  await lookUpOnce(address.toLowerCase(), async () => {
    /** @type {Contract} */
    const contract = await node
      .call("synod_contract", address, block)
      .catch(() => node.call("synod_contract", address));
    for (const match of contract.layers.flatMap((layer) => layer.matches)) match.entries = parse(match.abi);
    return contract;
  });
  return contractAt(address);
}

/**
 * Looks up what is needed to decode some calls, errors or logs. A log has `topics`, and the others have `data`.
 * @param {{ address: ?string, data?: string, topics?: string[] }[]} items
 * @param {number | string} block
 */
export async function prepareDecoding(items, block = "latest") {
  const addresses = distinct(items.map(({ address }) => address));
  const selectors = distinct(
    items.map(({ data, topics }) => (topics ? topics[0] : data?.match(/^0x.{8}/)?.[0])),
  );
  await Promise.all([
    ...addresses.map((address) => identify(address, block)),
    ...selectors.map((selector) =>
      lookUpOnce(selector, async () => parse(await node.call("synod_declarations", selector))),
    ),
  ]);
}

/**
 * @param {string} address
 * @returns {Contract | undefined} The result of an earlier lookup.
 */
export function contractAt(address) {
  return lookups.get(address.toLowerCase())?.result;
}

/**
 * @param {string} selector
 * @returns {Declarations} The result of an earlier lookup.
 */
export function declarationsOf(selector) {
  return lookups.get(selector)?.result ?? [];
}

/**
 * @param {string} key
 * @param {() => Promise<unknown>} request
 */
function lookUpOnce(key, request) {
  const known = lookups.get(key);
  if (known) return known.done;
  /** @type {{ done: Promise<void>, result?: unknown }} */
  const lookup = {
    done: request().then(
      (result) => void (lookup.result = result),
      // A failed lookup only leaves data undecoded.
      () => undefined,
    ),
  };
  const [oldest] = lookups.keys();
  if (lookups.size === MAX_CACHED_LOOKUPS) lookups.delete(oldest);
  lookups.set(key, lookup);
  return lookup.done;
}

/** @param {(string | null | undefined)[]} keys */
function distinct(keys) {
  return [...new Set(keys.flatMap((key) => key ?? []))].slice(0, MAX_PER_LIST);
}

/**
 * Parses an ABI, without its constructor and the declarations whose types the explorer cannot decode.
 * @param {object[]} abi
 */
function parse(abi) {
  return abi.flatMap((item) => {
    try {
      return readInterface(JSON.stringify([item]));
    } catch {
      return [];
    }
  });
}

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
 * @property {boolean} [may_forward] True if the code makes delegate calls, but is not a recognised proxy.
 * @property {{ name: string, abi: object[], entries: Declarations }[]} matches
 * @typedef {{ label: ?string, layers: CodeLayer[], precompile?: string }} Contract
 * @typedef {{ done: Promise<any>, result?: any }} Lookup
 */

/** The maximum number of lookups that a view keeps. */
const MAX_CACHED_LOOKUPS = 2000;
/** The maximum number of distinct lookups for one list. One transaction can call thousands of addresses. */
const MAX_PER_LIST = 200;

/**
 * The lookups of the current view, oldest first, by selector or by the parameters of `identify`. The key of a
 * lowercase address holds the contract as which the view shows that address.
 * @type {Map<string, Lookup>}
 */
const lookups = new Map();

export function forgetLookups() {
  lookups.clear();
}

/** Forgets what depends on the chain. The declarations of selectors stay, because the view may still decode with them. */
export function forgetContracts() {
  for (const [key, { result }] of lookups) if (!Array.isArray(result)) lookups.delete(key);
}

/**
 * Looks up the code at an address after a block. The latest code stands in if that block's state is pruned.
 * @param {string} address
 * @param {number | string} block
 * @param {string[]} [implementations] The code to which a traced call was forwarded, which overrides the state.
 * @returns {Promise<Contract | undefined>}
 */
export async function identify(address, block = "latest", implementations) {
  const request = (/** @type {number | string} */ at) =>
    node.call("synod_contract", address, at, ...(implementations ? [implementations] : []));
  const found = await lookUpOnce([address.toLowerCase(), block, implementations].join(), async () => {
    /** @type {Contract} */
    const contract = await request(block).catch(() => request("latest"));
    for (const match of contract.layers.flatMap((layer) => layer.matches)) match.entries = parse(match.abi);
    return contract;
  });
  if (!contractAt(address)) showAs(address, found);
  return found;
}

/**
 * Looks up what is needed to decode some calls, errors or logs, and returns the contract of each. A log has `topics`,
 * and the others have `data`.
 * @param {{ address?: ?string, implementations?: string[], data?: ?string, topics?: string[] }[]} items
 * @param {number | string} block
 */
export async function prepareDecoding(items, block = "latest") {
  /** @type {Map<string, Promise<Contract | undefined>>} */
  const requested = new Map();
  const contracts = items.map(({ address, implementations }) => {
    const key = [address, implementations].join();
    if (address && !requested.has(key) && requested.size < MAX_PER_LIST)
      requested.set(key, identify(address, block, implementations));
    return requested.get(key);
  });
  const selectors = distinct(
    items.map(({ data, topics }) => (topics ? topics[0] : data?.match(/^0x.{8}/)?.[0])),
  );
  await Promise.all(
    selectors.map((selector) =>
      lookUpOnce(selector, async () => parse(await node.call("synod_declarations", selector))),
    ),
  );
  return Promise.all(contracts);
}

/**
 * @param {string} address
 * @returns {Contract | undefined} The view's first lookup of the address, unless `showAs` replaced it.
 */
export function contractAt(address) {
  return lookups.get(address.toLowerCase())?.result;
}

/**
 * Selects the contract that labels an address wherever the view names no other.
 * @param {string} address
 * @param {Contract | undefined} contract
 */
export function showAs(address, contract) {
  remember(address.toLowerCase(), { done: Promise.resolve(contract), result: contract });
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
  /** @type {Lookup} */
  const lookup = {
    done: request().then(
      (result) => (lookup.result = result),
      // A failed lookup only leaves data undecoded.
      () => undefined,
    ),
  };
  remember(key, lookup);
  return lookup.done;
}

/**
 * @param {string} key
 * @param {Lookup} lookup
 */
function remember(key, lookup) {
  lookups.set(key, lookup);
  const [oldest] = lookups.keys();
  if (lookups.size > MAX_CACHED_LOOKUPS) lookups.delete(oldest);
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

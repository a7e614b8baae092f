// Stores contract ABIs, and uses them to decode calls, events and errors.
//
// ABIs come from three sources: the user pastes some, which the browser stores; the node has a catalogue; and the
// standard declarations are built in. An ABI also decodes other contracts with the same selectors. A pasted ABI names
// its contract, and offers its functions, only while the address has the code for which it was saved.

import { fromHex, fromText, toHex } from "./bytes.js";
import { contractAt, declarationsOf } from "./catalogue.js";
import { COMMON } from "./common.js";
import { readInterface } from "./declarations.js";
import { decode } from "./decode.js";
import { keccak256 } from "./keccak.js";
import { node } from "./live.js";
import { isDynamic, shapeOf, typeName } from "./shape.js";

const STORE = "synod.interfaces";

const common = readInterface(COMMON);
/** The stored ABIs as `{ name, entries, codeHash }`, by lowercase address. Older releases stored no `codeHash`. */
let kept = load();
/** All entries by kind and selector. Entries from pasted ABIs come before the built-in ones. */
let index = null;
/** The current code hash of each address that has a stored ABI. */
let codeHashes = new Map();
const selectors = new WeakMap();

function load() {
  try {
    return JSON.parse(localStorage.getItem(STORE)) ?? {};
  } catch {
    return {};
  }
}

/** Reloads the stored ABIs, and the code hashes that decide whether they still belong to their addresses. */
export async function refreshInterfaces() {
  const stored = load();
  if (JSON.stringify(stored) !== JSON.stringify(kept)) {
    kept = stored;
    index = null;
  }
  const withHash = async (address) => {
    const account = await node.call("synod_account", address).catch(() => null);
    return [address, account?.code_hash];
  };
  codeHashes = new Map(await Promise.all(Object.keys(kept).map(withHash)));
}

/** The ABI that the user saved for this address, whatever its code is now. */
export function storedInterface(address) {
  return kept[address.toLowerCase()];
}

/** The ABI that the user saved for the code that this address has now. */
export function interfaceOf(address) {
  const stored = storedInterface(address);
  return stored?.codeHash && stored.codeHash === codeHashes.get(address.toLowerCase()) ? stored : undefined;
}

/** The entries of the ABIs that were pasted for an address and its implementations, and then those of the catalogue. */
export function entriesOf(address, contract = contractAt(address)) {
  const layers = contract?.layers ?? [{ address, matches: [] }];
  const pasted = layers.flatMap((layer) => interfaceOf(layer.address)?.entries ?? []);
  return [...pasted, ...layers.flatMap(matchedEntries)];
}

/** An ambiguous match has entries only if all of its contracts have the same functions. */
function matchedEntries({ matches }) {
  if (matches.length > 1 && new Set(matches.map(functionTypes)).size > 1) return [];
  return matches[0]?.entries ?? [];
}

function functionTypes({ entries }) {
  const functions = entries.filter(({ kind }) => kind === "function");
  const types = functions.map((entry) => `${selector(entry)}(${typeList(entry.outputs)})`);
  return types.sort().join();
}

/** The built-in declarations of the functions with these names. */
export function commonFunctions(names) {
  return common.filter(({ kind, name }) => kind === "function" && names.includes(name));
}

/** Parses and stores a pasted ABI. Throws an error with a message for the user. */
export function keepInterface(address, codeHash, name, text) {
  const entries = readInterface(text);
  save({ ...kept, [address.toLowerCase()]: { name, entries, codeHash } });
}

/** Binds a stored ABI to the code that its address has now. */
export function confirmInterface(address, codeHash) {
  save({ ...kept, [address.toLowerCase()]: { ...storedInterface(address), codeHash } });
}

export function dropInterface(address) {
  const others = Object.entries(kept).filter(([other]) => other !== address.toLowerCase());
  save(Object.fromEntries(others));
}

function save(next) {
  try {
    localStorage.setItem(STORE, JSON.stringify(next));
  } catch {
    throw new Error("the ABI could not be saved, because the browser's storage is full or disabled");
  }
  kept = next;
  index = null;
}

/** Pairs of a name and an address, for the contracts that were named together with their ABIs. */
export function contractNames() {
  return Object.keys(kept)
    .filter((address) => interfaceOf(address)?.name)
    .map((address) => [kept[address].name, address]);
}

export function signature(entry) {
  return `${entry.name}(${typeList(entry.inputs)})`;
}

function typeList(parameters) {
  return parameters.map((parameter) => typeName(shapeOf(parameter))).join(",");
}

/** An event's topic, or the 4-byte selector of a function or an error. */
export function selector(entry) {
  if (!selectors.has(entry)) selectors.set(entry, toHex(keccak256(fromText(signature(entry)))));
  const hash = selectors.get(entry);
  return entry.kind === "event" ? hash : hash.slice(0, 10);
}

function candidates(kind, name, address, contract = address && contractAt(address)) {
  // The input and the output of a precompile have no selector.
  if (contract?.precompile) return [];
  if (!index) {
    index = new Map();
    const all = [...Object.values(kept).flatMap(({ entries }) => entries), ...common];
    for (const entry of all) {
      const key = `${entry.kind} ${selector(entry)}`;
      index.set(key, [...(index.get(key) ?? []), entry]);
    }
  }
  const found = index.get(`${kind} ${name}`) ?? [];
  const own = address ? entriesOf(address, contract) : [];
  return [...own, ...found, ...declarationsOf(name)].filter(
    (entry) => entry.kind === kind && selector(entry) === name,
  );
}

/** Decodes with the first matching entry. Returns `{ name, entry, values: [{ name, shape, value }] }` or `null`. */
function firstThatFits(entries, read) {
  for (const entry of entries) {
    try {
      const values = read(entry);
      return { name: entry.name, entry, values };
    } catch {
      // Another declaration may have the same selector.
    }
  }
  return null;
}

/** True for the CREATE2 deployer and Safe's singleton factory, whose input is a salt and init code. */
export function isCreate2Factory(address) {
  const factories = ["0x4e59b44847b379578588920ca78fbf26c0b4956c", "0x914d7fec6aac8cd542e72bca78b30650d45643d7"];
  return factories.includes(address?.toLowerCase());
}

/** Decodes call data, or returns `null` if no known function matches. `contract` is the code that the call met. */
export function readCall(address, data, contract) {
  if (data.length < 10 || isCreate2Factory(address)) return null;
  return firstThatFits(candidates("function", data.slice(0, 10), address, contract), (entry) =>
    readArguments(entry.inputs, data),
  );
}

/** Decodes a custom error, or returns `null` if no known error matches. */
export function readError(address, output, contract) {
  if (output.length < 10) return null;
  return firstThatFits(candidates("error", output.slice(0, 10), address, contract), (entry) =>
    readArguments(entry.inputs, output),
  );
}

function readArguments(inputs, data) {
  return together(inputs, decode(inputs.map(shapeOf), fromHex(data.slice(10))));
}

/** Decodes a function's return values. */
export function readOutput(entry, output) {
  return together(entry.outputs, decode(entry.outputs.map(shapeOf), fromHex(output)));
}

/** Decodes the return values of a call that `readCall` decoded, or returns `null` if they do not fit its ABI. */
export function readResults({ entry }, output) {
  return firstThatFits([entry], () => readOutput(entry, output))?.values ?? null;
}

/** Decodes a log, or returns `null` if no known event matches. */
export function readEvent({ address, topics, data }, contract) {
  const entries = candidates("event", topics[0], address, contract);
  const fitting = entries.filter(
    (entry) => !entry.anonymous && entry.inputs.filter((input) => input.indexed).length === topics.length - 1,
  );
  return firstThatFits(fitting, (entry) => {
    const plain = decode(entry.inputs.filter((input) => !input.indexed).map(shapeOf), fromHex(data));
    const indexed = topics.slice(1);
    return together(
      entry.inputs,
      entry.inputs.map((input) => {
        if (!input.indexed) return plain.shift();
        const [shape, topic] = [shapeOf(input), indexed.shift()];
        // For indexed strings, bytes, arrays and tuples, the topic holds only a hash.
        const isHashed = isDynamic(shape) || ["array", "tuple"].includes(shape.kind);
        return isHashed ? { hash: topic } : decode([shape], fromHex(topic))[0];
      }),
    );
  });
}

function together(parameters, values) {
  return parameters.map((parameter, at) => ({
    name: parameter.name,
    shape: shapeOf(parameter),
    value: values[at],
  }));
}

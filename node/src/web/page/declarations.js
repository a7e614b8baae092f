// Parses a pasted JSON ABI, compiler artifact, or list of Solidity declarations.
//
// An entry is `{ kind, name, inputs, outputs, reads, pays, anonymous }`. `kind` is function, event or error. `reads` marks a
// view or pure function, and `pays` marks a payable function.

import { shapeOf } from "./shape.js";

const KINDS = ["function", "event", "error"];
const MAX_ENTRIES = 2000;

/** Parses pasted text into ABI entries. Throws an error with a message for the user. */
export function readInterface(text) {
  const entries = /^\s*[[{]/.test(text) ? fromJson(text) : fromSource(text);
  if (entries.length === 0) throw new Error("there is no function, event or error in this text");
  if (entries.length > MAX_ENTRIES) throw new Error(`an ABI may have at most ${MAX_ENTRIES} entries`);
  // Report invalid types now, instead of later when a value is decoded.
  entries.forEach(({ inputs, outputs }) => [...inputs, ...outputs].forEach(shapeOf));
  return entries;
}

function fromJson(text) {
  let value;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new Error(`the text is not valid JSON: ${error.message}`);
  }
  const list = [value, value.abi, value.output?.abi].find(Array.isArray);
  if (!list)
    throw new Error(
      "the JSON contains no ABI: paste an ABI array, or a compiler artifact with an `abi` field",
    );
  return list
    .filter((entry) => KINDS.includes(entry?.type ?? "function") && typeof entry?.name === "string")
    .map((entry) => ({
      kind: entry.type ?? "function",
      name: entry.name,
      inputs: parameters(entry.inputs),
      outputs: parameters(entry.outputs),
      reads: ["view", "pure"].includes(entry.stateMutability) || entry.constant === true,
      pays: entry.stateMutability === "payable" || entry.payable === true,
      anonymous: entry.anonymous === true,
    }));
}

function parameters(list) {
  if (!Array.isArray(list)) return [];
  return list.map(({ name, type, internalType, components, indexed }) => ({
    name: String(name ?? ""),
    type: String(type ?? ""),
    internalType: String(internalType ?? ""),
    components: parameters(components),
    indexed: indexed === true,
  }));
}

/** Lines such as `event Transfer(address indexed from, address indexed to, uint256 value)`. */
function fromSource(text) {
  const lines = text
    .split(/[;\n]/)
    .map((line) => line.trim())
    .filter((line) => KINDS.some((kind) => line.startsWith(`${kind} `)));
  return lines.map((line) => {
    const head = /^(\w+)\s+([\w$]+)\s*\(/.exec(line);
    if (!head) throw new Error(`invalid declaration: ${line.slice(0, 80)}`);
    const inputs = inside(line, head[0].length);
    const rest = line.slice(head[0].length + inputs.length + 1);
    const returned = /\breturns\s*\(/.exec(rest);
    const outputs = returned ? inside(rest, returned.index + returned[0].length) : "";
    return {
      kind: head[1],
      name: head[2],
      inputs: split(inputs).map(declared),
      outputs: split(outputs).map(declared),
      reads: /\b(view|pure)\b/.test(rest),
      pays: /\bpayable\b/.test(rest),
      anonymous: /\banonymous\b/.test(rest),
    };
  });
}

/** The text up to the bracket that closes the one before `start`. */
function inside(text, start) {
  let depth = 1;
  for (let at = start; at < text.length; at += 1) {
    depth += { "(": 1, ")": -1 }[text[at]] ?? 0;
    if (depth === 0) return text.slice(start, at);
  }
  throw new Error(`a bracket is not closed: ${text.slice(0, 80)}`);
}

function split(list) {
  const parts = [""];
  let depth = 0;
  for (const letter of list) {
    depth += { "(": 1, ")": -1 }[letter] ?? 0;
    if (letter === "," && depth === 0) parts.push("");
    else parts[parts.length - 1] += letter;
  }
  return parts.map((part) => part.trim()).filter(Boolean);
}

function declared(text) {
  if (text.startsWith("(") || text.startsWith("tuple(")) {
    const start = text.indexOf("(") + 1;
    const parts = inside(text, start);
    const [suffix, ...words] = text.slice(start + parts.length + 1).split(/\s+/);
    return { ...named(words), type: `tuple${suffix}`, components: split(parts).map(declared) };
  }
  const [type, ...words] = text.split(/\s+/);
  // A declaration does not say whether such a name is an enum or a struct.
  if (type.includes(".")) throw new Error(`${type} is not a valid ABI type`);
  return { ...named(words), type: type.replace(/^(u?int)(?!\d)/, "$1256"), components: [] };
}

function named(words) {
  const places = ["indexed", "memory", "calldata", "storage", "payable"];
  return { name: words.find((word) => !places.includes(word)) ?? "", indexed: words.includes("indexed") };
}

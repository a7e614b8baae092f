// ABI-encodes the arguments that the user typed. The syntax is the CLI's, and both are tested against
// `examples.json`.

import { fromHex, fromNumber, fromText, joined } from "./bytes.js";
import { checksummed } from "./keccak.js";
import { demandWholeNumbers, integer } from "./numbers.js";
import { items, members, unquote } from "./quotes.js";
import { isDynamic, placeLength, typeName } from "./shape.js";
import { bare, plain, quoted } from "./text.js";

/** The deepest nesting of brackets. */
const DEEPEST = 16;

/**
 * Encodes a call's arguments. `named` resolves a name to an address, and `warn` receives a message for each ambiguous
 * input. Throws an error that names the invalid argument.
 */
export function encode(shapes, texts, { named, warn }) {
  const one = (shape, at) => {
    try {
      return value(shape, texts[at], { named, warn, depth: 0 });
    } catch (error) {
      throw new Error(`argument ${plain(shape.name, 40) || at + 1} (${typeName(shape)}): ${error.message}`);
    }
  };
  return sequence(shapes, shapes.map(one));
}

/** Parses an address or resolves a name. A mixed-case address must have a valid checksum. */
export function address(typed, named) {
  const text = bare(typed);
  if (!/^0x[0-9a-fA-F]{40}$/.test(text)) {
    const found = named(text);
    if (!found) throw new Error(`${quoted(text)} is neither an address nor a known name`);
    return found;
  }
  if (/[a-f]/.test(text) && /[A-F]/.test(text) && checksummed(text) !== text)
    throw new Error(
      `${quoted(text)} has a wrong checksum, so a character may be mistyped: copy the address again`,
    );
  return text;
}

/** Concatenates encoded values. Dynamic values go to the end, and their offsets take their places. */
function sequence(shapes, values) {
  const [places, tails] = [[], []];
  let behind = shapes.reduce((sum, shape) => sum + placeLength(shape), 0);
  shapes.forEach((shape, at) => {
    if (!isDynamic(shape)) return places.push(values[at]);
    places.push(fromNumber(behind, 32));
    tails.push(values[at]);
    behind += values[at].length;
  });
  return joined(...places, ...tails);
}

function value(shape, typed, reader) {
  if (reader.depth > DEEPEST) throw new Error(`more than ${DEEPEST} levels of brackets`);
  // Only a string outside of brackets keeps its quotes and spaces.
  if (shape.kind === "string") return counted(fromText(reader.depth === 0 ? typed : unquote(typed)));
  const text = unquote(typed).trim();
  switch (shape.kind) {
    case "tuple":
      return tuple(shape, text, reader);
    case "array":
      return array(shape, text, reader);
    case "bytes":
      return counted(hex(text));
    case "fixed":
      return padded(hex(text, shape.length));
    case "address":
      return fromNumber(address(text, reader.named), 32);
    case "bool":
      if (!/^([tT]rue|[fF]alse)$/.test(text)) throw new Error(`${quoted(text)} is neither true nor false`);
      return fromNumber(/^t/i.test(text) ? 1 : 0, 32);
    default:
      return fromNumber(integer(shape, text, reader.warn), 32);
  }
}

function inner(shapes, texts, reader) {
  const deeper = { ...reader, depth: reader.depth + 1 };
  const values = shapes.map((shape, at) => value(shape, texts[at], deeper));
  return sequence(shapes, values);
}

function array({ of, length }, text, reader) {
  const texts = items(text, "[(");
  if (of.kind === "uint" || of.kind === "int") demandWholeNumbers(texts, reader.warn);
  if (length !== null && texts.length !== length)
    throw new Error(`${quoted(text)} has ${texts.length} items; expected ${length}`);
  const bytes = inner(Array(texts.length).fill(of), texts, reader);
  return length === null ? joined(fromNumber(texts.length, 32), bytes) : bytes;
}

function tuple({ parts }, text, reader) {
  const texts = text.startsWith("{") ? byName(parts, members(text)) : items(text, "([");
  if (texts.length !== parts.length)
    throw new Error(`${quoted(text)} has ${texts.length} members; expected ${parts.length}`);
  return inner(parts, texts, reader);
}

/** An object's values in the order of a struct's members. */
function byName(parts, given) {
  const unknown = given.find(([name]) => !parts.some((part) => part.name === name));
  if (unknown) throw new Error(`the struct has no member ${quoted(unknown[0])}`);
  return parts.map((part) => {
    const found = given.filter(([name]) => name === part.name);
    if (found.length === 1) return found[0][1];
    throw new Error(
      `the struct's member ${plain(part.name, 40)} is ${found.length ? "given twice" : "missing"}`,
    );
  });
}

function hex(text, length) {
  if (!/^0x([0-9a-fA-F]{2})*$/.test(text))
    throw new Error(`${quoted(text)} is not bytes: write 0x and pairs of hex digits`);
  const bytes = fromHex(text);
  if (length !== undefined && bytes.length !== length)
    throw new Error(`${quoted(text)} has ${bytes.length} bytes; expected exactly ${length}`);
  return bytes;
}

function counted(bytes) {
  return joined(fromNumber(bytes.length, 32), padded(bytes));
}

function padded(bytes) {
  return joined(bytes, new Uint8Array((32 - (bytes.length % 32)) % 32));
}

// Displays decoded ABI values: on one line, or as a table of name, type and value.

import { copyable, make, table } from "./dom.js";
import { byteLength, grouped, shortBytes } from "./format.js";
import { account, wholeAccount } from "./names.js";
import { typeName } from "./shape.js";
import { plain } from "./text.js";

/**
 * @typedef {{ kind: string, name: string, parts: Shape[], of: Shape }} Shape A parsed type, from `shapeOf`.
 * @typedef {{ name: string, shape: Shape, value: any }} Argument A hashed topic has the value `{ hash }`.
 * @typedef {{ name: string, values: Argument[] }} Decoded A call, an event or an error.
 */

const MAX_UINT256 = (1n << 256n) - 1n;
/** The longest byte string that a line shows whole: a selector and one word. */
const MAX_INLINE_BYTES = 36;
/** The longest byte string that a table shows whole. The copy button always copies all bytes. */
const MAX_TABLE_BYTES = 256;
/** How many values, and how many characters of a string, a brief line shows. */
const MAX_BRIEF_VALUES = 3;
const MAX_BRIEF_TEXT = 24;
/** How many characters of a string a table shows. */
const MAX_TABLE_TEXT = 4000;

/**
 * A call, an event or an error on one line: `transfer(to dev1, value 5)`.
 * @param {Decoded} decoded
 * @param {(shape: Shape, value: any) => unknown} show
 */
export function reading({ name, values }, show = shown) {
  const isApproval = ["approve", "Approval"].includes(name);
  const parts = values.map(({ name: label, shape, value }) => {
    const isUnlimited = isApproval && value === MAX_UINT256;
    return labelled(
      label,
      isUnlimited ? make("span", { title: String(value) }, "unlimited") : show(shape, value),
    );
  });
  return make("span", { class: "reading" }, make("b", null, plain(name, 80)), bracketed("(", parts, ")"));
}

/**
 * Like `reading`, but without the contents of structs and arrays. It heads a table that lists them.
 * @param {Decoded} decoded
 */
export function outline(decoded) {
  return reading(decoded, (shape, value) => {
    if (!Array.isArray(value)) return shown(shape, value);
    return shape.kind === "tuple" ? "(…)" : "[…]";
  });
}

/**
 * Like `outline`, but with only the first values, and only the beginnings of long ones.
 * @param {Decoded} decoded
 */
export function briefReading({ name, values }) {
  return reading({ name, values: firstValues(values) }, briefValue);
}

/**
 * A function's return values on one short line.
 * @param {Argument[]} values
 */
export function briefResults(values) {
  const parts = firstValues(values).map(({ name, shape, value }) => labelled(name, briefValue(shape, value)));
  return parts.length === 1 ? parts[0] : bracketed("(", parts, ")");
}

/**
 * The first four bytes of a byte string, which in a call are the selector.
 * @param {string} hex
 */
export function briefBytes(hex) {
  return make("span", { class: "code" }, byteLength(hex) > 4 ? `${hex.slice(0, 10)}…` : hex);
}

/**
 * The values of a brief line. One with the kind `more` counts the others.
 * @param {Argument[]} values
 * @returns {Argument[]}
 */
function firstValues(values) {
  if (values.length <= MAX_BRIEF_VALUES) return values;
  const shape = { ...values[0].shape, kind: "more" };
  return [...values.slice(0, MAX_BRIEF_VALUES), { name: "", shape, value: values.length - MAX_BRIEF_VALUES }];
}

/**
 * @param {Shape} shape
 * @param {any} value
 */
function briefValue(shape, value) {
  if (shape.kind === "more") return make("span", { class: "quiet" }, `${value} more`);
  if (value.hash) return [make("span", { class: "quiet" }, "hash "), briefBytes(value.hash)];
  if (Array.isArray(value)) return shape.kind === "tuple" ? "(…)" : "[…]";
  if (shape.kind === "address") return account(value, null);
  if (shape.kind === "string") return quotedText(plain(value, MAX_BRIEF_TEXT));
  return typeof value === "string" ? briefBytes(value) : shown(shape, value, briefNumber);
}

/**
 * A round amount with 18 decimals as in the terminal, such as `0.975e18`. Any other number keeps its digits.
 * @param {bigint} number
 */
function briefNumber(number) {
  if (number < 10n ** 14n || number % 10n ** 9n !== 0n) return grouped(number);
  const digits = String(number).padStart(19, "0");
  const fraction = digits.slice(-18).replace(/0+$/, "");
  return `${digits.slice(0, -18)}${fraction && "."}${fraction}e18`;
}

/**
 * One value on one line. Numbers inside brackets have no thousands separators, because commas separate the values.
 * @param {Shape} shape
 * @param {any} value
 * @param {(number: bigint) => string} digits
 * @returns {unknown}
 */
export function shown(shape, value, digits = grouped) {
  if (value.hash) return [make("span", { class: "quiet" }, "hash "), inlineBytes(value.hash)];
  switch (shape.kind) {
    case "tuple": {
      const members = shape.parts.map((part, index) =>
        labelled(part.name, shown(part, value[index], String)),
      );
      return bracketed("(", members, ")");
    }
    case "array": {
      const items = membersOf(shape, value).map((item) => shown(item.shape, item.value, String));
      return bracketed("[", items, "]");
    }
    case "address":
      return account(value);
    case "string":
      return quotedText(plain(value));
    case "uint":
    case "int":
      return make("span", { class: "number", title: String(value) }, digits(value));
    case "bool":
      return String(value);
    default:
      return inlineBytes(value);
  }
}

/**
 * A byte string on one line.
 * @param {string} hex
 */
function inlineBytes(hex) {
  return make("span", { class: "code" }, shortBytes(hex, MAX_INLINE_BYTES));
}

/**
 * A table with a row for each value, and indented rows for the members of structs and arrays.
 * @param {string} caption
 * @param {Argument[]} values
 */
export function valueTable(caption, values) {
  if (values.length === 0) return null;
  const rows = values.flatMap((argument, index) => tableRows(argument, index, 0));
  const columns = [["Name"], ["Type"], ["Value"]];
  return make("div", { class: "values" }, table(caption, columns, make("tbody", null, rows)));
}

/**
 * @param {Argument} argument
 * @param {number} index The position that stands in for a missing name.
 * @param {number} depth
 * @returns {Element[]}
 */
function tableRows({ name, shape, value }, index, depth) {
  const hasMembers = Array.isArray(value);
  const row = make(
    "tr",
    null,
    make("th", { scope: "row" }, make("bdi", null, plain(name, 80) || `[${index}]`)),
    make("td", { class: "code quiet" }, typeLabel(shape)),
    make("td", null, hasMembers ? value.length === 0 && "empty" : wholeValue(shape, value)),
  );
  row.style.setProperty("--depth", depth);
  const members = hasMembers ? membersOf(shape, value) : [];
  return [row, ...members.flatMap((member, position) => tableRows(member, position, depth + 1))];
}

/**
 * @param {Shape} shape A struct or an array.
 * @param {unknown[]} values
 * @returns {Argument[]}
 */
function membersOf(shape, values) {
  return values.map((value, index) => {
    const member = shape.kind === "tuple" ? shape.parts[index] : shape.of;
    return { name: member.name, shape: member, value };
  });
}

/**
 * A type without the members of its structs, which have rows of their own.
 * @param {Shape} shape
 */
function typeLabel(shape) {
  return plain(typeName(shape).replace(/^\(.*\)/s, "tuple"), 80);
}

/**
 * @param {Shape} shape
 * @param {any} value
 */
function wholeValue(shape, value) {
  if (typeof value !== "string") return shown(shape, value);
  if (shape.kind === "address") return wholeAccount(value);
  if (shape.kind === "string") return quotedText(plain(value, MAX_TABLE_TEXT));
  if (byteLength(value) === 0) return "empty";
  return copyable(value, "the bytes", shortBytes(value, MAX_TABLE_BYTES));
}

/** @param {string} text */
function quotedText(text) {
  return make("bdi", { class: "text" }, `“${text}”`);
}

/**
 * @param {string} name
 * @param {unknown} value
 */
function labelled(name, value) {
  const label = name && make("bdi", { class: "quiet" }, plain(name, 40));
  return make("span", { class: "argument" }, label && [label, " "], value);
}

/**
 * @param {string} open
 * @param {unknown[]} items
 * @param {string} close
 */
function bracketed(open, items, close) {
  const separated = items.map((item, index) => (index > 0 ? [", ", item] : item));
  return make("span", null, open, separated, close);
}

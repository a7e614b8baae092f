// Gives each proposed value a symbol and a colour. The symbols, and alternating light and dark labels, distinguish
// the values without relying on colour.

/** @import { Frame } from "./frames.js" */

/** @type {[symbol: string, hue: number][]} */
const LOOKS = [["●", 220], ["▲", 38], ["■", 160], ["◆", 325], ["★", 275], ["▼", 185], ["✚", 15], ["◐", 80]];

/** @type {string[]} */
let knownValues = [];

/**
 * Returns the name of the payload, order or block that a text mentions.
 * @param {string} text
 */
export const valueIn = (text) => text.match(/\b([A-Z]{1,2}|no-op|attack|retreat|\d+[a-z])\b/)?.[0];

/**
 * Returns a message's name and value. A CAS mentions two values, so neither is returned.
 * @param {string} text
 */
export function summarise(text) {
  const [name, ...rest] = text.split("(");
  return { name, value: name === "CAS" ? undefined : valueIn(rest.join()) };
}

/**
 * Assigns the looks in the order in which the values appear, so that a further move changes no colour. A and B
 * always get the first two.
 * @param {Frame[]} frames
 */
export function assignLooks(frames) {
  const mentioned = frames.flatMap(({ messages, step }) => [
    ...messages.map(({ text }) => summarise(text).value),
    ...step.states.flatMap(({ decided }) => decided ?? []).map(valueIn),
  ]);
  knownValues = [...new Set(["A", "B", ...mentioned.filter((value) => value !== undefined)])];
}

/**
 * Applies a value's symbol and colour to an element.
 * @template {HTMLElement | SVGElement} T
 * @param {T} element
 * @param {string | undefined} value
 */
export function marked(element, value = "") {
  const index = knownValues.indexOf(value);
  if (index < 0) return element;
  const [sign, hue] = LOOKS[index % LOOKS.length];
  Object.assign(element.dataset, { sign, shade: index % 2 ? "light" : "dark" });
  element.style.setProperty("--hue", String(hue));
  return element;
}

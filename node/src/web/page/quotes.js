// Splits lists into values and removes quotes, exactly as the CLI does.
//
// A single quote opens a string only at the start of a value, so the apostrophe in `don't` is literal. A double quote
// opens a string anywhere.

import { quoted } from "./text.js";

/** Opening quotes, each with its closing ones: languages and word processors pair them in several ways. */
const QUOTES = new Map(
  ['""', "''", "“”“", "””", "„“”", "‘’‘", "’’", "‚‘’", "«»", "»«", "‹›", "›‹"].map((all) => [
    all[0],
    all.slice(1),
  ]),
);
const BRACKETS = { "[": "]", "(": ")", "{": "}" };

/** The values between the brackets of `text`. `opens` are the brackets that it may have, the usual one first. */
export function items(text, opens) {
  if (![...opens].some((open) => text.startsWith(open) && text.endsWith(BRACKETS[open])))
    throw new Error(`${quoted(text)} must be enclosed in ${opens[0]} and ${BRACKETS[opens[0]]}`);
  const inside = text.slice(1, -1);
  return inside.trim() === "" ? [] : split(inside, ",", opens === "{");
}

/** The names and values of an object. */
export function members(text) {
  return items(text, "{").map((member) => {
    const [name, ...value] = split(member, ":", true);
    if (value.length === 0) throw new Error(`${quoted(member)} is not a struct member: write name: value`);
    return [unquote(name), value.join(":")];
  });
}

/** Splits at each `mark` outside of brackets and quotes. In an object, a value also begins after a colon. */
function split(text, mark, isObject) {
  const unbalanced = () => new Error(`the brackets or quotes in ${quoted(text)} do not match`);
  const [parts, open] = [[], []];
  let [from, closers, begins] = [0, null, true];
  for (let at = 0; at < text.length; at += 1) {
    const letter = text[at];
    if (closers) {
      if (letter === "\\") at += 1;
      else if (closers.includes(letter)) closers = null;
      continue;
    }
    if (begins || letter === '"') closers = QUOTES.get(letter);
    if (letter in BRACKETS) open.push(BRACKETS[letter]);
    else if ("])}".includes(letter) && open.pop() !== letter) throw unbalanced();
    else if (letter === mark && open.length === 0) {
      parts.push(text.slice(from, at));
      from = at + 1;
    }
    const isInObject = open.length > 0 ? open.at(-1) === "}" : isObject;
    begins = "[({,".includes(letter) || (letter === ":" && isInObject) || (begins && /\s/.test(letter));
  }
  if (closers || open.length > 0) throw unbalanced();
  return [...parts, text.slice(from)];
}

/** A value without the quotes around it. Inside them, backslash escapes work as in JSON and Python. */
export function unquote(typed) {
  const text = typed.trim();
  const closers = QUOTES.get(text[0]);
  if (!closers) return text;
  // Apart from the quotes, the text is a JSON string.
  let [json, at] = ["", 1];
  for (; at < text.length && !closers.includes(text[at]); at += 1) {
    if (text[at] !== "\\") json += text[at] === '"' ? '\\"' : text[at];
    else {
      const next = text[(at += 1)];
      json += next === "x" ? "\\u00" : next !== '"' && QUOTES.has(next) ? next : `\\${next}`;
    }
  }
  try {
    const value = JSON.parse(`"${json}"`);
    if (at === text.length - 1 && !/\p{Cs}/u.test(value)) return value;
  } catch {
    // The error is thrown below.
  }
  throw new Error(`${quoted(text)} is not a quoted string`);
}

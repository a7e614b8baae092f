// Parses amounts and integer arguments exactly as the CLI does. Both are tested against `examples.json`.
//
// Each function throws on invalid input, and calls `warn` with a message if the input is ambiguous.

import { quoted } from "./text.js";

const PLACES = { gwei: 9, wei: 0, syn: 18, SYN: 18 };
/** 10^77 is the largest power of ten below 2^256. */
const LARGEST_EXPONENT = 77;

/** An amount in wei: `12.5`, `3 gwei`. A bare number is in SYN. */
export function amount(typed, warn) {
  const text = typed.trim();
  const refused = (problem) => new Error(`${quoted(text)} ${problem}`);
  const [, whole, fraction = "", unit = "syn"] = /^(\d+)(?:\.(\d+))?\s*(gwei|wei|syn|SYN)?$/.exec(text) ?? [];
  if (!whole)
    throw refused("is not an amount: write 12.5, 12.5syn, 3gwei or 100wei, without commas or exponents");
  const places = PLACES[unit];
  if (fraction.length > places)
    throw refused(`has more than ${places} decimal places, and amounts are never rounded`);
  const wei = BigInt(whole + fraction.padEnd(places, "0"));
  if (wei >> 256n) throw refused("exceeds the maximum balance of an account");
  warnOfAmbiguousPoint(text, warn);
  return wei;
}

/** A number of this shape: `42`, `0x2a`, `1_000`, `12e18`, `1.5syn`, `-7`. A bare number is passed as it is. */
export function integer({ kind, bits }, text, warn) {
  const refused = (problem) => new Error(`${quoted(text)} ${problem}`);
  const digits = text.replace(/^-/, "");
  const magnitude = /^0x[0-9a-fA-F]+$/.test(digits) ? BigInt(digits) : decimal(digits, refused);
  const number = digits === text ? magnitude : -magnitude;
  if (kind === "int" && BigInt.asIntN(bits, number) !== number)
    throw refused(`does not fit: an int${bits} is -2^${bits - 1} to 2^${bits - 1} - 1`);
  if (kind === "uint" && BigInt.asUintN(bits, number) !== number)
    throw refused(`does not fit: a uint${bits} is 0 to 2^${bits} - 1`);
  warnOfAmbiguousPoint(text, warn);
  return number;
}

function decimal(text, refused) {
  // A unit together with an exponent is easy to misread.
  const form = /^([\d_]+)(?:\.([\d_]+))?(?:[eE]\+?(\d+)|\s*(gwei|wei|syn|SYN))?$/.exec(text) ?? [];
  const [whole, fraction, exponent, unit] = form.slice(1).map((part) => part?.replaceAll("_", ""));
  if (!whole || fraction === "") throw refused("is not a number: write 42, 12e18, 1.5syn, 5gwei or 0x2a");
  const places = unit ? PLACES[unit] : Number(exponent ?? 0);
  if (places > LARGEST_EXPONENT) throw refused("does not fit: it has more than 256 bits");
  if (fraction === "000" && places === 0 && /^[1-9]\d{0,2}$/.test(whole))
    throw refused(`can mean ${whole} or ${whole}000: write one of them`);
  const significant = (fraction ?? "").replace(/0+$/, "");
  if (significant.length > places) throw refused("is not a whole number");
  return BigInt(whole + significant.padEnd(places, "0"));
}

/** Many countries write thousands as `1.000`. */
function warnOfAmbiguousPoint(text, warn) {
  if (/^-?[1-9]\d{0,2}\.\d{3}(?!\d)/.test(text))
    warn(`the point in ${text} is read as a decimal point; write thousands without separators`);
}

/**
 * Rejects a list whose commas may be thousands separators. Two signs reveal them: only some commas are followed by a
 * space, as in `1,000, 2,500`, or an item has a leading zero.
 */
export function demandWholeNumbers(items, warn) {
  const runs = [];
  for (const item of items) {
    if (runs.length > 0 && !/^\s/.test(item)) runs.at(-1).push(item);
    else runs.push([item]);
  }
  for (const run of runs) {
    const [first, ...pieces] = run;
    const isPiece = (piece) => /^\d{3}(?!\d)/.test(piece);
    if (pieces.length === 0 || !/^-*[1-9]\d{0,2}$/.test(first.trim()) || !pieces.every(isPiece)) continue;
    const [text, one, several] = [",", "", ", "].map((between) => run.join(between).trim());
    if (runs.length > 1 || pieces.some((piece) => piece.startsWith("0")))
      throw new Error(`${quoted(text)} can be one number or ${run.length}: write ${one} or ${several}`);
    // `100,200` looks like a list. `2,500` and `100,200e18` do not: their parts differ in form.
    if (run.some((item) => item.trim().length !== 3))
      warn(`${text} is read as ${run.length} numbers: ${several}; for one number, write ${one}`);
  }
}

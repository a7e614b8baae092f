// Formats numbers and amounts for display.

const DECIMALS = 18;
const GWEI = 10n ** 9n;

/** 1234567 as 1,234,567. */
export function grouped(number) {
  return String(number).replace(/\B(?=(\d{3})+(?!\d))/g, ",");
}

/** "1 block", "2 blocks". */
export function counted(number, noun, nouns = `${noun}s`) {
  return `${grouped(number)} ${number === 1 ? noun : nouns}`;
}

/** Formats `integer / 10^decimals` exactly. */
export function shifted(integer, decimals) {
  const number = BigInt(integer);
  const digits = String(number < 0n ? -number : number).padStart(decimals + 1, "0");
  const point = digits.length - decimals;
  const fraction = digits.slice(point).replace(/0+$/, "");
  return (number < 0n ? "−" : "") + grouped(digits.slice(0, point)) + (fraction && `.${fraction}`);
}

/** All digits of an amount: "12.5 SYN". */
export function exact(wei) {
  return `${shifted(wei, DECIMALS)} SYN`;
}

/** A shortened amount, in which "…" marks omitted digits. Small amounts are shown in gwei or wei. */
export function brief(wei) {
  const amount = BigInt(wei);
  if (amount === 0n) return "0 SYN";
  if (amount < GWEI) return `${grouped(amount)} wei`;
  if (amount < 10n ** 12n) return `${shifted(amount, 9)} gwei`;
  const places = amount < 10n ** 18n ? 6 : 4;
  const [whole, fraction = ""] = shifted(amount, DECIMALS).split(".");
  return fraction.length > places ? `${whole}.${fraction.slice(0, places)}… SYN` : exact(amount);
}

/** Formats a gas price. */
export function gwei(wei) {
  return `${shifted(wei, 9)} gwei`;
}

/** Formats a hash rate. */
export function rate(hashes) {
  const units = ["H/s", "kH/s", "MH/s", "GH/s", "TH/s", "PH/s", "EH/s"];
  let unit = 0;
  while (hashes >= 1000 && unit < units.length - 1) {
    hashes /= 1000;
    unit += 1;
  }
  return `${hashes >= 100 ? Math.round(hashes) : Number(hashes.toPrecision(3))} ${units[unit]}`;
}

export function bytes(number) {
  if (number < 1024) return counted(number, "byte");
  const kib = number / 1024;
  return kib < 1024 ? `${kib.toFixed(1)} KiB` : `${(kib / 1024).toFixed(1)} MiB`;
}

/** Abbreviates a long hex string to its first and last digits. */
export function short(hex) {
  return hex.length > 14 ? `${hex.slice(0, 6)}…${hex.slice(-4)}` : hex;
}

/** The number of bytes in a hex string. */
export function byteLength(hex) {
  return (hex.length - 2) / 2;
}

/** Shortens more than `limit` bytes to the first eight and the length, so that they never resemble an address. */
export function shortBytes(hex, limit) {
  const length = byteLength(hex);
  return length > limit ? `${hex.slice(0, 18)}… (${counted(length, "byte")})` : hex;
}

const ORDERINGS = {
  pow: "Proof of work",
  pbft: "PBFT",
  paxos: "Multi-Paxos",
  zab: "Zab",
  bpcon: "BPCon",
  "fast-paxos": "Fast Paxos",
  epaxos: "EPaxos",
};

export function orderingName(ordering) {
  return ORDERINGS[ordering] ?? ordering;
}

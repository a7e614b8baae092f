// SHA-256 (FIPS 180-4). Web Crypto is unavailable over plain HTTP from another machine, and it does not expose the
// compression function that the state tree needs.

import { joined } from "./bytes.js";

/** The first 32 bits of the fractional parts of the primes' roots, in exact integers. */
function roots(count, power) {
  const words = [];
  for (let prime = 2; words.length < count; prime += 1) {
    if (Array.from({ length: prime - 2 }, (_, at) => at + 2).some((divisor) => prime % divisor === 0))
      continue;
    const wanted = BigInt(prime) << BigInt(32 * power);
    let root = 0n;
    for (let bit = 1n << 40n; bit > 0n; bit >>= 1n) if ((root + bit) ** BigInt(power) <= wanted) root += bit;
    words.push(Number(root & 0xffffffffn));
  }
  return words;
}

const START = roots(8, 2);
const ROUND = roots(64, 3);

/** The compression function: returns the state after one 64-byte block. */
export function compress(state, block) {
  const turn = (word, by) => (word >>> by) | (word << (32 - by));
  const view = new DataView(block.buffer, block.byteOffset, 64);
  const words = Array.from({ length: 16 }, (_, at) => view.getUint32(4 * at));
  for (let at = 16; at < 64; at += 1) {
    const [early, late] = [words[at - 15], words[at - 2]];
    const first = turn(early, 7) ^ turn(early, 18) ^ (early >>> 3);
    const second = turn(late, 17) ^ turn(late, 19) ^ (late >>> 10);
    words.push((words[at - 16] + first + words[at - 7] + second) | 0);
  }
  let [a, b, c, d, e, f, g, h] = state;
  for (let at = 0; at < 64; at += 1) {
    const choice = (e & f) ^ (~e & g);
    const majority = (a & b) ^ (a & c) ^ (b & c);
    const one = (h + (turn(e, 6) ^ turn(e, 11) ^ turn(e, 25)) + choice + ROUND[at] + words[at]) | 0;
    const two = ((turn(a, 2) ^ turn(a, 13) ^ turn(a, 22)) + majority) | 0;
    [a, b, c, d, e, f, g, h] = [(one + two) | 0, a, b, c, (d + one) | 0, e, f, g];
  }
  return [a, b, c, d, e, f, g, h].map((word, at) => (word + state[at]) | 0);
}

export function digest(state) {
  const view = new DataView(new ArrayBuffer(32));
  state.forEach((word, at) => view.setUint32(4 * at, word));
  return new Uint8Array(view.buffer);
}

/** Compresses whole blocks, starting from the initial state. */
export function absorb(bytes) {
  let state = START;
  for (let at = 0; at < bytes.length; at += 64) state = compress(state, bytes.subarray(at, at + 64));
  return state;
}

export function sha256(...parts) {
  const message = joined(...parts);
  const padded = new Uint8Array(Math.ceil((message.length + 9) / 64) * 64);
  padded.set(message);
  padded[message.length] = 0x80;
  new DataView(padded.buffer).setBigUint64(padded.length - 8, BigInt(8 * message.length));
  return digest(absorb(padded));
}

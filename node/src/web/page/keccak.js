// Keccak-256, for selectors, event topics and address checksums.
//
// Each 64-bit lane is stored as two 32-bit integers, low half first, because BigInt is slow.

import { fromText, toHex } from "./bytes.js";

const RATE = 136;

/** The constants of the 24 rounds, from their generator (FIPS 202, 3.2.5). */
const ROUNDS = (() => {
  let register = 1;
  return Array.from({ length: 24 }, () => {
    const constant = [0, 0];
    for (let power = 0; power < 7; power += 1) {
      const bit = (1 << power) - 1;
      if (register & 1) constant[bit >> 5] |= 1 << (bit & 31);
      register = register & 0x80 ? (register << 1) ^ 0x171 : register << 1;
    }
    return constant;
  });
})();

/** Each lane's destination and rotation. */
const MOVES = (() => {
  let [x, y] = [1, 0];
  return Array.from({ length: 24 }, (_, step) => {
    [x, y] = [y, (2 * x + 3 * y) % 5];
    return [2 * (x + 5 * y), (((step + 1) * (step + 2)) / 2) % 64];
  });
})();

/** One half of a lane after a left rotation. `other` is the lane's other half. */
function turn(half, other, by) {
  if (by >= 32) return turn(other, half, by - 32);
  return by === 0 ? half : (half << by) | (other >>> (32 - by));
}

function permute(lanes) {
  const columns = new Int32Array(10);
  const row = new Int32Array(10);
  for (const constant of ROUNDS) {
    for (let at = 0; at < 10; at += 1) {
      columns[at] = lanes[at] ^ lanes[at + 10] ^ lanes[at + 20] ^ lanes[at + 30] ^ lanes[at + 40];
    }
    for (let at = 0; at < 50; at += 1) {
      const next = (at + 2) % 10;
      lanes[at] ^= columns[(at + 8) % 10] ^ turn(columns[next], columns[next ^ 1], 1);
    }
    let [low, high] = [lanes[2], lanes[3]];
    for (const [at, by] of MOVES) {
      const [nextLow, nextHigh] = [lanes[at], lanes[at + 1]];
      lanes[at] = turn(low, high, by);
      lanes[at + 1] = turn(high, low, by);
      [low, high] = [nextLow, nextHigh];
    }
    for (let start = 0; start < 50; start += 10) {
      row.set(lanes.subarray(start, start + 10));
      for (let at = 0; at < 10; at += 1)
        lanes[start + at] = row[at] ^ (~row[(at + 2) % 10] & row[(at + 4) % 10]);
    }
    lanes[0] ^= constant[0];
    lanes[1] ^= constant[1];
  }
}

export function keccak256(message) {
  const padded = new Uint8Array((Math.floor(message.length / RATE) + 1) * RATE);
  padded.set(message);
  padded[message.length] ^= 0x01;
  padded[padded.length - 1] ^= 0x80;
  const lanes = new Int32Array(50);
  const view = new DataView(padded.buffer);
  for (let at = 0; at < padded.length; at += RATE) {
    for (let half = 0; half < RATE / 4; half += 1) lanes[half] ^= view.getInt32(at + 4 * half, true);
    permute(lanes);
  }
  const hash = new DataView(new ArrayBuffer(32));
  for (let half = 0; half < 8; half += 1) hash.setInt32(4 * half, lanes[half], true);
  return new Uint8Array(hash.buffer);
}

/** An address with its checksum (EIP-55). */
export function checksummed(address) {
  const digits = address.toLowerCase().replace(/^0x/, "");
  const hash = toHex(keccak256(fromText(digits))).slice(2);
  return `0x${[...digits].map((digit, at) => (parseInt(hash[at], 16) > 7 ? digit.toUpperCase() : digit)).join("")}`;
}

/** The checksummed address in the last 20 bytes of a hex string, such as an event topic. */
export function addressIn(hex) {
  return checksummed(hex.slice(-40));
}

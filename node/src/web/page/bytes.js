// Conversions between bytes, numbers and hex strings.

export function fromHex(hex) {
  const digits = hex.replace(/^0x/, "");
  if (digits.length % 2 || /[^0-9a-f]/i.test(digits))
    throw new Error("expected an even number of hex digits");
  return Uint8Array.from({ length: digits.length / 2 }, (_, at) => parseInt(digits.substr(2 * at, 2), 16));
}

export function toHex(bytes) {
  return `0x${Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
}

export function fromText(text) {
  return new TextEncoder().encode(text);
}

export function joined(...parts) {
  const whole = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

/** Encodes a number as `length` big-endian bytes. */
export function fromNumber(number, length) {
  const digits = BigInt.asUintN(8 * length, BigInt(number)).toString(16);
  return fromHex(digits.padStart(2 * length, "0"));
}

export function toNumber(bytes) {
  return bytes.length ? BigInt(toHex(bytes)) : 0n;
}

export function isEqual(one, other) {
  return one.length === other.length && one.every((byte, at) => byte === other[at]);
}

/** A hex string with its bytes in reverse order. Synod and Ethereum tools write block hashes in opposite orders. */
export function reversed(hex) {
  return toHex(fromHex(hex).reverse());
}

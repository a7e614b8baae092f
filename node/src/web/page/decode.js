// Decodes ABI-encoded values. The data is untrusted, so every length and offset is checked.

import { isEqual, toHex, toNumber } from "./bytes.js";
import { checksummed } from "./keccak.js";
import { isDynamic, placeLength } from "./shape.js";

/** The maximum number of decoded values. A few bytes can describe a huge number of values. */
const MAX_VALUES = 2000;
/** The maximum total size of the decoded values. Many offsets can point to the same long string. */
const MAX_BYTES = 8 * 1024 * 1024;

/** Decodes one value for each shape. Throws if the encoding is invalid. */
export function decode(shapes, bytes) {
  return new Reader(bytes).list(shapes, 0);
}

class Reader {
  #bytes;
  #left = MAX_VALUES;
  #bytesLeft = MAX_BYTES;

  constructor(bytes) {
    this.#bytes = bytes;
  }

  list(shapes, start) {
    let place = start;
    return shapes.map((shape) => {
      const at = isDynamic(shape) ? start + this.#length(place) : place;
      place += placeLength(shape);
      return this.#value(shape, at);
    });
  }

  #value(shape, at) {
    this.#left -= 1;
    if (this.#left < 0) throw new Error("too many values");
    switch (shape.kind) {
      case "tuple":
        return this.list(shape.parts, at);
      case "array":
        return this.#array(shape, at);
      case "string":
        return new TextDecoder("utf-8", { ignoreBOM: true }).decode(this.#counted(at));
      case "bytes":
        return toHex(this.#counted(at));
      case "fixed":
        return this.#padded(this.#take(at, 32), shape.length);
      case "address":
        return checksummed(toHex(this.#unsigned(at, 160).slice(12)));
      case "bool":
        return toNumber(this.#unsigned(at, 1)) === 1n;
      case "uint":
        return toNumber(this.#unsigned(at, shape.bits));
      default:
        return this.#signed(at, shape.bits);
    }
  }

  #array(shape, at) {
    const length = shape.length ?? this.#length(at);
    if (length > this.#left) throw new Error("too many values");
    return this.list(new Array(length).fill(shape.of), shape.length === null ? at + 32 : at);
  }

  #take(at, length) {
    if (at + length > this.#bytes.length) throw new Error("the data is too short");
    this.#bytesLeft -= length;
    if (this.#bytesLeft < 0) throw new Error("too many values");
    return this.#bytes.subarray(at, at + length);
  }

  /** Reads a length or an offset. */
  #length(at) {
    const number = toNumber(this.#take(at, 32));
    if (number > BigInt(this.#bytes.length))
      throw new Error("a length or offset points past the end of the data");
    return Number(number);
  }

  #counted(at) {
    return this.#take(at + 32, this.#length(at));
  }

  #padded(word, length) {
    if (!isEqual(word.subarray(length), new Uint8Array(32 - length)))
      throw new Error("the padding is not zero");
    return toHex(word.subarray(0, length));
  }

  #unsigned(at, bits) {
    const word = this.#take(at, 32);
    if (toNumber(word) >> BigInt(bits)) throw new Error("a number is out of range for its type");
    return word;
  }

  #signed(at, bits) {
    const number = BigInt.asIntN(256, toNumber(this.#take(at, 32)));
    if (BigInt.asIntN(bits, number) !== number) throw new Error("a number is out of range for its type");
    return number;
  }
}

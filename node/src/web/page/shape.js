// ABI types, such as `uint256`, `address[2][]` and tuples.
//
// A parameter is `{ name, type, internalType, components }`, as in a JSON ABI. A shape is the parsed type that the encoder and
// decoder use.

/** The shape of a parameter's type. */
export function shapeOf({ name = "", type, internalType = "", components = [] }) {
  const array = /^(.*)\[(\d*)\]$/s.exec(type);
  if (array) {
    const of = shapeOf({ type: array[1], internalType, components });
    return { kind: "array", name, of, length: array[2] === "" ? null : Number(array[2]) };
  }
  if (type === "tuple") return { kind: "tuple", name, parts: components.map(shapeOf) };
  const number = /^(u?int)(\d*)$/.exec(type);
  if (number) return { kind: number[1], name, bits: checked(Number(number[2] || 256), 8, 256) };
  const fixed = /^bytes(\d+)$/.exec(type);
  if (fixed) return { kind: "fixed", name, length: checked(Number(fixed[1]), 1, 32) };
  if (type === "function") return { kind: "fixed", name, length: 24, alias: type };
  if (["address", "bool", "string", "bytes"].includes(type)) return { kind: type, name };
  // A library's functions name their enums and contracts, and their selectors are computed from those names.
  if (internalType.startsWith("contract ")) return { kind: "address", name, alias: type };
  if (internalType.startsWith("enum ") || type.includes("."))
    return { kind: "uint", name, bits: 8, alias: type };
  throw new Error(`${type || "an empty string"} is not a valid ABI type`);
}

function checked(number, least, most) {
  if (number < least || number > most) throw new Error(`${number} is not a valid size for this ABI type`);
  return number;
}

/** The canonical type name, as used in signatures. */
export function typeName(shape) {
  if (shape.alias) return shape.alias;
  switch (shape.kind) {
    case "array":
      return `${typeName(shape.of)}[${shape.length ?? ""}]`;
    case "tuple":
      return `(${shape.parts.map(typeName).join(",")})`;
    case "uint":
    case "int":
      return shape.kind + shape.bits;
    case "fixed":
      return `bytes${shape.length}`;
    default:
      return shape.kind;
  }
}

/** Whether a type is dynamic, so that its head holds only an offset to the value. */
export function isDynamic(shape) {
  switch (shape.kind) {
    case "string":
    case "bytes":
      return true;
    case "array":
      return shape.length === null || isDynamic(shape.of);
    case "tuple":
      return shape.parts.some(isDynamic);
    default:
      return false;
  }
}

/** The size of a type's head, in bytes. */
export function placeLength(shape) {
  if (isDynamic(shape)) return 32;
  if (shape.kind === "array") return shape.length * placeLength(shape.of);
  if (shape.kind === "tuple") return shape.parts.reduce((sum, part) => sum + placeLength(part), 0);
  return 32;
}

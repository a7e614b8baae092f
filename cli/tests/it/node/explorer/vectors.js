// Runs in the page. Returns what the explorer decodes from each test vector.
// oxlint-disable-next-line no-unused-expressions -- The test calls this function.
async ({ vectors }) => {
  const { readInterface } = await import("/page/declarations.js");
  const { readCall, readError, readEvent, readResults, signature } = await import("/page/interfaces.js");
  const address = `0x${"11".repeat(20)}`;

  // The vectors have the form of the CLI's JSON.
  function listAsJson(values) {
    const names = values.map(({ name }) => name);
    const items = values.map(({ shape, value }) => asJson(shape, value));
    if (names.includes("") || new Set(names).size < names.length) return items;
    return Object.fromEntries(names.map((name, index) => [name, items[index]]));
  }

  function asJson(shape, value) {
    if (value.hash) return value.hash;
    if (shape.kind === "array") return value.map((item) => asJson(shape.of, item));
    if (shape.kind === "tuple")
      return listAsJson(
        shape.parts.map((part, index) => ({ name: part.name, shape: part, value: value[index] })),
      );
    return typeof value === "bigint" ? String(value) : value;
  }

  function decode({ kind, abi, data, topics, output }) {
    const contract = { layers: [{ address, matches: [{ entries: readInterface(JSON.stringify(abi)) }] }] };
    const decoded = {
      call: () => readCall(address, data, contract),
      error: () => readError(address, data, contract),
      event: () => readEvent({ address, topics, data }, contract),
    }[kind]();
    if (!decoded) return null;
    const result = { name: decoded.name, arguments: listAsJson(decoded.values) };
    if (kind === "call") result.signature = signature(decoded.entry);
    if (output) {
      const values = readResults(decoded, output);
      result.values = values && listAsJson(values);
    }
    return result;
  }

  return vectors.map(decode);
};

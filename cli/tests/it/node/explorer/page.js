// Runs in the page. Returns where it differs from the table of typed texts, or shows a value wrongly.
async ({ names, amounts, arguments: typed }) => {
  const modules = ["numbers", "encode", "decode", "shape", "text", "values", "mining"].map(
    (name) => import(`/page/${name}.js`),
  );
  const { amount, encode, decode, shapeOf, plain, shown, colour } = Object.assign(
    {},
    ...(await Promise.all(modules)),
  );
  const json = (value) => JSON.stringify(value, (_, one) => (typeof one === "bigint" ? String(one) : one));
  const differences = [];
  const compare = (example, expected, read) => {
    let [found, warns] = [undefined, false];
    try {
      found = read(() => (warns = true));
    } catch (error) {
      // A refusal is a plain error; any other is a fault of the page.
      if (error.name !== "Error") found = String(error);
    }
    if (json(found) !== json(expected) || warns !== Boolean(example.warns))
      differences.push(`${json(example)} gives ${json(found)}${warns ? " and a warning" : ""}`);
  };
  for (const example of amounts) compare(example, example.wei, (warn) => amount(example.text, warn));
  for (const example of typed) {
    const [shapes, named] = [[shapeOf(example)], (name) => names[name]];
    compare(
      example,
      example.value,
      (warn) => decode(shapes, encode(shapes, [example.text], { named, warn }))[0],
    );
  }
  const ordinary = [
    "हिन्दी मुद्रा",
    "น้ำ\u200bแข็ง",
    "می\u200cخواهم",
    "ශ්\u200dරී",
    "שלום\u200f!",
    "👩🏽\u200d💻 ❤\ufe0f\u200d🔥 1\ufe0f\u20e3",
    "🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}",
  ];
  const deceiving = [
    ["a\nb\x1b", "a\\nb\\u{1b}"],
    ["US\u200dDC\u200b", "US\\u{200d}DC\\u{200b}"],
    ["\u202egpj", "\\u{202e}gpj"],
    ["dev0\ufe0f\u3164\u{e0041}", "dev0\\u{fe0f}\\u{3164}\\u{e0041}"],
    ["💰".repeat(401), `${"💰".repeat(400)}…`],
  ];
  for (const [text, expected] of [...ordinary.map((text) => [text, text]), ...deceiving])
    compare({ text }, expected, () => plain(text));
  compare("a list", "[1000, 2000]", () => shown(shapeOf({ type: "uint256[]" }), [1000n, 2000n]).textContent);
  // Both addresses choose the same colour, and the second miner overtakes the first.
  const colours = (...miners) => {
    const blocks = miners.map((miner) => ({ fee_recipient: miner }));
    return ["0x1", "0x7"].map((miner) => colour(miner, blocks));
  };
  for (const leader of ["0x1", "0x7"])
    compare("miners", ["miner1", "miner2"], () => colours("0x1", "0x7", leader));
  return differences;
};

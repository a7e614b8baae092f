// ERC-20 tokens: their symbols and decimals, an account's balances, and amounts such as "12 GLD".
//
// Anybody can give a token any symbol. So an amount always comes with its token's name or address, and a symbol that
// could pass for the coin's is never a unit.

import { fromHex } from "./bytes.js";
import { make } from "./dom.js";
import { shifted } from "./format.js";
import { readOutput } from "./interfaces.js";
import { node } from "./live.js";
import { account } from "./names.js";
import { quoted } from "./text.js";

/** The gas for a question to a token. A stranger's contract may otherwise keep the node busy for seconds. */
const QUESTION_GAS = 300_000;
/** With more decimal places, one whole token would not fit into 256 bits. */
const MOST_DECIMALS = 77;

/** Promises of `{ address, symbol, decimals }`, by address. */
const tokens = new Map();

/** What a contract says of itself. Without decimals, its amounts are in the smallest unit. */
export function tokenAt(address) {
  if (!tokens.has(address)) {
    const asked = Promise.all([ask(address, "0x95d89b41"), ask(address, "0x313ce567").then(number)]);
    const token = asked.then(([output, places]) =>
      places === null || places > MOST_DECIMALS
        ? { address, symbol: "", decimals: 0 }
        : { address, symbol: symbolIn(output), decimals: Number(places) },
    );
    token.catch(() => tokens.delete(address));
    tokens.set(address, token);
  }
  return tokens.get(address);
}

/** The balance of `holder` in a token, at a height or now; `null` if the contract does not tell it. */
export async function balanceOf(address, holder, block = "latest") {
  return number(await ask(address, `0x70a08231${holder.slice(2).padStart(64, "0")}`, block));
}

/** An amount in a token's unit, and a link to the token. */
export function tokenAmount({ address, symbol, decimals }, value) {
  const isUnit = /^[a-z][a-z0-9]{0,11}$/i.test(symbol) && !/^(syn|gwei|wei)$/i.test(symbol);
  const title = `This token calls itself ${quoted(symbol)}. Any token can do so: only its address tells which it is.`;
  return [
    make("span", { class: "money", title }, `${shifted(value, decimals)} ${isUnit ? symbol : "tokens"}`),
    make("span", { class: "quiet token" }, " of ", account(address)),
  ];
}

async function ask(to, data, block = "latest") {
  const { succeeded, output } = await node.call("synod_call", { to, data, gas_limit: QUESTION_GAS }, block);
  return succeeded ? output : "0x";
}

function number(output) {
  return output.length === 66 ? BigInt(output) : null;
}

/** A symbol is a string, or 32 bytes in early tokens. */
function symbolIn(output) {
  if (output.length === 66) return new TextDecoder().decode(fromHex(output)).replace(/\0+$/, "");
  try {
    return readOutput({ outputs: [{ name: "symbol", type: "string" }] }, output)[0].value;
  } catch {
    return "";
  }
}

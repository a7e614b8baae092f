// ERC-20 tokens: their symbols and decimals, an account's balances, and amounts such as "12 GLD".
//
// Anybody can give a token any symbol. So an amount always comes with its token's name or address, and a symbol that
// could pass for the coin's is never a unit.

import { fromHex } from "./bytes.js";
import { make } from "./dom.js";
import { shifted } from "./format.js";
import { readOutput } from "./interfaces.js";
import { node } from "./live.js";
import { lookUp } from "./lookup.js";
import { account } from "./names.js";
import { quoted } from "./text.js";

/** The gas for a question to a token. A stranger's contract may otherwise keep the node busy for seconds. */
const QUESTION_GAS = 300_000;
/** With more decimal places, one whole token would not fit into 256 bits. */
const MOST_DECIMALS = 77;
/** The first topic of `Transfer(address,address,uint256)`. */
export const TRANSFER = "0xddf252ad1be2c89b69c2b068fc378daa952ba7f163c4a11628f55a4df523b3ef";

/** Promises of `{ address, symbol, decimals }`, by address. */
const tokens = new Map();

/** What a contract says of itself. Without decimals, its amounts are in the smallest unit. */
export function tokenAt(address) {
  if (!tokens.has(address)) {
    const asked = Promise.all([ask(address, "0x95d89b41"), ask(address, "0x313ce567").then(number)]);
    const token = asked.then(([output, places]) => {
      const decimals = places === null || places > MOST_DECIMALS ? 0 : Number(places);
      return { address, symbol: symbolIn(output ?? "0x"), decimals };
    });
    token.catch(() => tokens.delete(address));
    tokens.set(address, token);
  }
  return tokens.get(address);
}

/**
 * The balance of `holder` in a token, at a height or now; `null` if the contract does not tell it, or the node has
 * pruned that state. `absent` is the balance where no contract answers.
 */
export async function balanceOf(address, holder, block = "latest", absent = null) {
  const output = await ask(address, `0x70a08231${holder.slice(2).padStart(64, "0")}`, block);
  return output === "0x" ? absent : number(output);
}

/** The transaction of the last mark. One may hold thousands of such transfers. */
let last = {};

/** The mark of a transfer of nothing that `holder` did not sign. It may plant an address that looks like a known one. */
export async function markOf({ kind, id, value }, holder) {
  if (kind !== "token" || value !== "0") return null;
  if (last.id !== id) {
    last = { id, found: lookUp(id) };
    last.found.catch(() => (last = {}));
  }
  if ((await last.found).transaction?.sender === holder) return null;
  return "a stranger caused this transfer of nothing: do not copy its address";
}

/** A warning if a call of `transfer` succeeded, but the token's events do not bring the recipient its amount. */
export async function shortfall({ to: address, data }, { succeeded, logs }) {
  if (!succeeded || !address || !data.startsWith("0xa9059cbb") || data.length !== 138) return null;
  const [recipient, amount] = [`0x${data.slice(10, 74)}`, BigInt(`0x${data.slice(74)}`)];
  let arrived = 0n;
  for (const log of logs) {
    const [topic, from, to] = log.topics;
    if (log.address.toLowerCase() !== address.toLowerCase() || topic !== TRANSFER) continue;
    arrived += (to === recipient ? 1n : from === recipient ? -1n : 0n) * (number(log.data) ?? 0n);
  }
  if (arrived === amount) return null;
  if (arrived <= 0n) return "the token reports no transfer to the recipient";
  const { decimals } = await tokenAt(address);
  return `${shifted(arrived, decimals)} of ${shifted(amount, decimals)} arrived`;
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
  try {
    const { succeeded, output } = await node.call("synod_call", { to, data, gas_limit: QUESTION_GAS }, block);
    return succeeded ? output : null;
  } catch (error) {
    if (error.code === "pruned") return null;
    throw error;
  }
}

/** Some proxies return more than the one word. */
function number(output) {
  return output?.length >= 66 ? BigInt(output.slice(0, 66)) : null;
}

/** A symbol is a string, or 32 bytes in early tokens. */
function symbolIn(output) {
  if (output.length >= 66 && !output.startsWith("0x00"))
    return new TextDecoder().decode(fromHex(output.slice(0, 66))).replace(/\0+$/, "");
  try {
    return readOutput({ outputs: [{ name: "symbol", type: "string" }] }, output)[0].value;
  } catch {
    return "";
  }
}

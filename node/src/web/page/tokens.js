// ERC-20 tokens: symbols, decimals, balances, and amounts such as "12 GLD".
//
// Any token can claim any symbol. An amount is therefore shown with the token's assigned name or address, and a
// symbol that resembles the native coin's is never used as a unit.

import { fromHex } from "./bytes.js";
import { make } from "./dom.js";
import { shifted } from "./format.js";
import { readOutput } from "./interfaces.js";
import { node } from "./live.js";
import { lookUp } from "./lookup.js";
import { account } from "./names.js";
import { quoted } from "./text.js";

/** The gas limit of each read-only call. An untrusted contract could otherwise keep the node busy for seconds. */
const CALL_GAS = 300_000;
/** With more decimal places, one whole token would not fit into 256 bits. */
const MAX_DECIMALS = 77;
/** The call `supportsInterface(0x80ac58cd)`, which asks for ERC-721. */
const SUPPORTS_ERC721 = `0x01ffc9a7${"80ac58cd".padEnd(64, "0")}`;
/** The first topic of `Transfer(address,address,uint256)`. */
export const TRANSFER = "0xddf252ad1be2c89b69c2b068fc378daa952ba7f163c4a11628f55a4df523b3ef";

/** Promises of `{ address, symbol, decimals, hasDecimals, isNft }`, by address. */
const tokens = new Map();

/** Each view reads tokens again, because an upgrade or a reset can change their symbols and decimals. */
export function forgetTokens() {
  tokens.clear();
}

/** What a token reports about itself. Without decimals, amounts are numbers of NFTs, or in the smallest unit. */
export function tokenAt(address) {
  if (!tokens.has(address)) {
    const asked = Promise.all([
      callContract(address, "0x95d89b41"),
      callContract(address, "0x313ce567").then(numberIn),
      callContract(address, SUPPORTS_ERC721).then(numberIn),
    ]);
    const token = asked.then(([output, places, erc721]) => {
      const hasDecimals = places !== null && places <= MAX_DECIMALS;
      return {
        address,
        symbol: textIn(output ?? "0x"),
        decimals: hasDecimals ? Number(places) : 0,
        hasDecimals,
        isNft: erc721 === 1n,
      };
    });
    token.catch(() => tokens.delete(address));
    tokens.set(address, token);
  }
  return tokens.get(address);
}

/**
 * The token balance of `holder` at a block. Returns `null` if the call fails or the state is pruned, and `absent` if
 * the call returns no data.
 */
export async function balanceOf(address, holder, block = "latest", absent = null) {
  const output = await callContract(address, `0x70a08231${holder.slice(2).padStart(64, "0")}`, block);
  return output === "0x" ? absent : numberIn(output);
}

/** The last transaction that `markOf` fetched. One transaction can hold thousands of zero-value transfers. */
let last = {};

/** A warning for a zero-value transfer that `holder` did not sign. Such transfers are used for address poisoning. */
export async function markOf({ kind, id, value }, holder) {
  if (kind !== "token" || value !== "0") return null;
  if (last.id !== id) {
    last = { id, found: lookUp(id) };
    last.found.catch(() => (last = {}));
  }
  if ((await last.found).transaction?.sender === holder) return null;
  return "a third party caused this zero-value transfer: do not copy its address";
}

/**
 * A warning if a `transfer` call succeeded, but the token's events do not show that the recipient received the
 * amount.
 */
export async function shortfall({ to: address, data }, { succeeded, logs }) {
  if (!succeeded || !address || !data.startsWith("0xa9059cbb") || data.length !== 138) return null;
  const [recipient, amount] = [`0x${data.slice(10, 74)}`, BigInt(`0x${data.slice(74)}`)];
  let arrived = 0n;
  for (const log of logs) {
    const [topic, from, to] = log.topics;
    if (log.address.toLowerCase() !== address.toLowerCase() || topic !== TRANSFER) continue;
    arrived += (to === recipient ? 1n : from === recipient ? -1n : 0n) * (numberIn(log.data) ?? 0n);
  }
  if (arrived === amount) return null;
  if (arrived <= 0n) return "the token reports no transfer to the recipient";
  const { decimals } = await tokenAt(address);
  return `${shifted(arrived, decimals)} of ${shifted(amount, decimals)} arrived`;
}

/** An amount in a token's unit, and a link to the token. */
export function tokenAmount(token, value) {
  const { address, symbol } = token;
  const title = `This token claims the symbol ${quoted(symbol)}. Any token can claim any symbol, so check the address.`;
  return [
    make("span", { class: "money", title }, wholeTokens(token, value)),
    make("span", { class: "quiet token" }, " of ", account(address)),
  ];
}

/** An amount in whole tokens, such as "12.5 GLD", or in the smallest unit if the decimals are unknown. */
export function wholeTokens({ symbol, decimals, hasDecimals, isNft }, value) {
  const unit = hasDecimals || isNft ? unitOf(symbol) : "of the smallest unit";
  return `${shifted(value, decimals)} ${unit}`;
}

/** The unit for a token's amounts: its symbol, if that is a plain word that cannot be mistaken for the native coin. */
function unitOf(symbol) {
  return /^[a-z][a-z0-9]{0,11}$/i.test(symbol) && !/^(syn|gwei|wei)$/i.test(symbol) ? symbol : "tokens";
}

/** The output of a read-only call with limited gas, or `null` if the call fails or the state is pruned. */
export async function callContract(to, data, block = "latest") {
  try {
    const { succeeded, output } = await node.call("synod_call", { to, data, gas_limit: CALL_GAS }, block);
    return succeeded ? output : null;
  } catch (error) {
    if (error.code === "pruned") return null;
    throw error;
  }
}

/** The number in the first word of a call's output. Some proxies return extra data. */
export function numberIn(output) {
  return output?.length >= 66 ? BigInt(output.slice(0, 66)) : null;
}

/** Decodes a token's name or symbol, which is a string, or `bytes32` in early tokens. */
export function textIn(output) {
  if (output.length >= 66 && !output.startsWith("0x00"))
    return new TextDecoder().decode(fromHex(output.slice(0, 66))).replace(/\0+$/, "");
  try {
    return readOutput({ outputs: [{ name: "symbol", type: "string" }] }, output)[0].value;
  } catch {
    return "";
  }
}

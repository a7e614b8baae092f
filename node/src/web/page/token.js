// Recognises a token contract, and shows the name, symbol, decimals and supply that it reports.

import { derive } from "./derive.js";
import { make } from "./dom.js";
import { grouped } from "./format.js";
import { commonFunctions } from "./interfaces.js";
import { quoted } from "./text.js";
import { callContract, numberIn, textIn, tokenAt, wholeTokens } from "./tokens.js";

const NAME = "0x06fdde03";
const TOTAL_SUPPLY = "0x18160ddd";
const UNUSED_SELECTOR = "0xffffffff";

/** Returns `{ address, name, symbol, decimals, hasDecimals, supply, isNft }`, or `null` if the contract is not a token. */
export async function describeToken(address) {
  const calls = [NAME, TOTAL_SUPPLY, UNUSED_SELECTOR].map((data) => callContract(address, data));
  const [basics, name, supply, fallback] = await Promise.all([tokenAt(address), ...calls]);
  // A contract that returns the same data for every selector only looks like a token.
  if (fallback?.length > 2 && fallback === name) return null;
  const token = { ...basics, name: textIn(name ?? "0x"), supply: numberIn(supply) };
  return token.symbol || token.supply !== null || token.isNft ? token : null;
}

/** The summary rows of a token. The supply follows the chain until `signal` aborts. */
export function tokenSummary(token, signal) {
  const claim = (text) => [
    make("bdi", null, quoted(text)),
    make("span", { class: "quiet" }, " (claimed by the token)"),
  ];
  const supply = make("span", null, token.supply !== null && wholeTokens(token, token.supply));
  if (token.supply !== null)
    derive(supply, signal, {
      read: () => callContract(token.address, TOTAL_SUPPLY),
      render: (output) => (numberIn(output) === null ? "not reported" : wholeTokens(token, numberIn(output))),
    });
  return [
    token.name && ["Name", claim(token.name)],
    token.symbol && ["Symbol", claim(token.symbol)],
    !token.isNft && [
      "Decimals",
      token.hasDecimals ? grouped(token.decimals) : "not reported; amounts are in the smallest unit",
    ],
    token.supply !== null && ["Total supply", supply],
  ];
}

/** The ABI entries of the read functions in the token's standard. */
export function standardReads({ isNft }) {
  const specific = isNft
    ? ["ownerOf", "tokenURI", "getApproved", "isApprovedForAll"]
    : ["decimals", "totalSupply", "allowance"];
  return commonFunctions(["name", "symbol", "balanceOf", ...specific]);
}

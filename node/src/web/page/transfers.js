// Displays the `Transfer` and `Approval` events of ERC-20 and ERC-721 tokens.

import { make } from "./dom.js";
import { counted, short } from "./format.js";
import { addressIn } from "./keccak.js";
import { account } from "./names.js";
import { TRANSFER, tokenAmount, tokenAt } from "./tokens.js";

/** The first topic of `Approval(address,address,uint256)`. */
const APPROVAL = "0x8c5be1e5ebec7d5bd14f71427d1e84f3dd0314c0f7b2291e5b200ac8c7c3b925";
/** The smallest allowance that is called unlimited. Some tokens count down even from the maximum. */
const UNLIMITED = 1n << 255n;
/** How many transfers, and how many approvals, a transaction's summary shows. */
const MAX_SHOWN = 20;

/** The summary rows for the token transfers and approvals among a transaction's logs. */
export async function tokenFacts(logs) {
  const approvals = logs.filter((log) => log.topics[0] === APPROVAL && hasAmount(log));
  return [
    await summary("Token transfers", "more transfer", logs.filter(isTransfer), transfer),
    await summary("Approvals", "more approval", approvals, approval),
  ];
}

export function isTransfer(log) {
  return log.topics[0] === TRANSFER && (hasAmount(log) || log.topics.length === 4);
}

/** Describes a transfer: "12 GLD of gold minted to bob". */
export async function transfer(log) {
  const [from, to] = log.topics.slice(1, 3).map(addressIn);
  const amount = hasAmount(log)
    ? tokenAmount(await tokenAt(log.address), log.data)
    : [`NFT #${short(String(BigInt(log.topics[3])))} of `, account(log.address)];
  if (BigInt(from) === 0n) return [amount, " minted to ", account(to)];
  if (BigInt(to) === 0n) return [amount, " burnt from ", account(from)];
  return [amount, " from ", account(from), " to ", account(to)];
}

async function approval({ address, topics, data }) {
  const [owner, spender] = topics.slice(1).map(addressIn);
  const amount =
    BigInt(data) >= UNLIMITED
      ? ["an ", make("b", null, "unlimited"), " amount of ", account(address)]
      : tokenAmount(await tokenAt(address), data);
  return [account(owner), " allows ", account(spender), " to spend ", amount];
}

/** Whether a log has the ERC-20 layout. ERC-721 has a token ID in a fourth topic instead of an amount. */
function hasAmount({ topics, data }) {
  return topics.length === 3 && data.length === 66;
}

async function summary(label, noun, logs, describe) {
  if (logs.length === 0) return null;
  const lines = await Promise.all(logs.slice(0, MAX_SHOWN).map(describe));
  const items = lines.map((line) => make("li", null, line));
  const omitted = logs.length - MAX_SHOWN;
  if (omitted > 0)
    items.push(make("li", { class: "quiet" }, `and ${counted(omitted, noun)}, listed under Events`));
  return [label, make("ul", null, items)];
}

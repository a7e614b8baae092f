// Displays the transfers and approvals of ERC-20, ERC-721 and ERC-1155 tokens.

import { fromHex } from "./bytes.js";
import { decode } from "./decode.js";
import { make } from "./dom.js";
import { counted, grouped, short } from "./format.js";
import { addressIn } from "./keccak.js";
import { account } from "./names.js";
import { shapeOf } from "./shape.js";
import { TRANSFER, tokenAmount, tokenAt } from "./tokens.js";

/** The first topic of `Approval(address,address,uint256)`. */
const APPROVAL = "0x8c5be1e5ebec7d5bd14f71427d1e84f3dd0314c0f7b2291e5b200ac8c7c3b925";
/** The first topic of `ApprovalForAll(address,address,bool)`, which ERC-721 and ERC-1155 tokens emit. */
const APPROVAL_FOR_ALL = "0x17307eab39ab6107e8899845ad3d59bd9653f200f220920489ca2b5937696c31";
/** The type of the ids and amounts in ERC-1155's `TransferSingle` and `TransferBatch`, by their first topics. */
const ERC1155_COLUMNS = {
  "0xc3d58168c5ae7397731d063d5bbf3d657854427343f4c083240f7aacaa2d0f62": "uint256",
  "0x4a39dc06d4c0dbc64b70af90fd698a233a518aa5d07e595d983b8c0526c8f7fb": "uint256[]",
};
/** The smallest allowance that is called unlimited. Some tokens count down even from the maximum. */
const UNLIMITED = 1n << 255n;
/** How many transfers, and how many approvals, a transaction's summary shows. */
const MAX_SHOWN = 20;

/** The summary rows for the token transfers and approvals among a transaction's logs. */
export async function tokenFacts(logs) {
  const transfers = logs.flatMap((log) => (isTransfer(log) ? log : erc1155Transfers(log)));
  const approvals = logs.filter(isApproval);
  return [
    await summary("Token transfers", "more transfer", transfers, transfer),
    await summary("Approvals", "more approval", approvals, approval),
  ];
}

export function isTransfer(log) {
  return log.topics[0] === TRANSFER && (hasAmount(log) || log.topics.length === 4);
}

/** Describes a transfer: "12 GLD of gold minted to bob". */
export async function transfer(log) {
  const [from, to] = (log.erc1155 ? log.topics.slice(2) : log.topics.slice(1, 3)).map(addressIn);
  const amount = await quantity(log);
  if (BigInt(from) === 0n) return [amount, " minted to ", account(to)];
  if (BigInt(to) === 0n) return [amount, " burnt from ", account(from)];
  return [amount, " from ", account(from), " to ", account(to)];
}

/** A copy of an ERC-1155 log for each token that it moves, with that token's id and amount. */
function erc1155Transfers(log) {
  const type = ERC1155_COLUMNS[log.topics[0]];
  if (!type || log.topics.length !== 4) return [];
  try {
    const column = shapeOf({ type });
    const [ids, amounts] = decode([column, column], fromHex(log.data)).map((values) => [values].flat());
    if (ids.length !== amounts.length) return [];
    return ids.map((id, index) => ({ ...log, erc1155: { id, amount: amounts[index] } }));
  } catch {
    return [];
  }
}

function isApproval(log) {
  const [topic, , spender] = log.topics;
  if (topic === APPROVAL_FOR_ALL) return hasAmount(log) && BigInt(log.data) !== 0n;
  if (topic !== APPROVAL) return false;
  // Many NFTs clear the approval on every transfer, by approving the zero address.
  return hasAmount(log) || (log.topics.length === 4 && BigInt(spender) !== 0n);
}

async function approval(log) {
  const [owner, spender] = log.topics.slice(1, 3).map(addressIn);
  const isUnlimited = log.topics[0] === APPROVAL_FOR_ALL || (hasAmount(log) && BigInt(log.data) >= UNLIMITED);
  const amount = isUnlimited
    ? ["an ", make("b", null, "unlimited"), " amount of ", account(log.address)]
    : await quantity(log);
  return [account(owner), " allows ", account(spender), " to spend ", amount];
}

/** The amount or the NFT that a transfer or an approval names. */
async function quantity(log) {
  if (log.erc1155) {
    const { id, amount } = log.erc1155;
    return [`${grouped(amount)} × token #${short(String(id))} of `, account(log.address)];
  }
  return hasAmount(log)
    ? tokenAmount(await tokenAt(log.address), log.data)
    : [`NFT #${short(String(BigInt(log.topics[3])))} of `, account(log.address)];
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

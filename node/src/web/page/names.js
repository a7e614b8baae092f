// Names of accounts, and how accounts, blocks, transactions and amounts are shown.
//
// Names come from sources that do not know each other, so two addresses can have the same name. Such a name is
// ambiguous: it resolves to neither address, and is always shown together with a part of the address.

import { DEV, HARDHAT } from "./accounts.js";
import { contractAt } from "./catalogue.js";
import { givenNames, localNames } from "./contacts.js";
import { copyable, make } from "./dom.js";
import { brief, exact, grouped, short } from "./format.js";
import { contractNames } from "./interfaces.js";
import { chain } from "./live.js";
import { plain, quoted } from "./text.js";

/** Every name that the network knows, with its address. */
function known() {
  const members = chain.committee?.members.map(({ name, address }) => [name, address]) ?? [];
  if (!chain.status?.testnet) return members;
  const funded = [
    ...DEV.map((address, at) => [`dev${at}`, address]),
    ...HARDHAT.map((address, at) => [`hardhat${at}`, address]),
  ];
  return [...funded, ...members, ...localNames()];
}

/** Pairs of a name and an address. An address is shown by its first name. */
function allNames() {
  return [...givenNames(), ...contractNames(), ...known()];
}

let lastNames = "";
let changeCount = 0;

/** A number that increases whenever a name changes. */
export function namesVersion() {
  const names = JSON.stringify(allNames());
  if (names !== lastNames) changeCount += 1;
  lastNames = names;
  return changeCount;
}

/** The account's name, or `undefined`. */
export function nameOf(address) {
  const wanted = address.toLowerCase();
  const [name] = allNames().find(([, other]) => other.toLowerCase() === wanted) ?? [];
  // The name is shortened here, so that no caller cuts off the address.
  return name && holdersOf(name).length > 1 ? `${plain(name, 24)} (${short(address)})` : name;
}

/** The account with this name, or `undefined`. Throws if the name is ambiguous. */
export function accountNamed(name) {
  const holders = holdersOf(name);
  if (holders.length > 1)
    throw new Error(
      `${quoted(name)} is ambiguous, because it names ${holders.join(" and ")}: use the address instead`,
    );
  return holders[0];
}

/** The distinct addresses that have this name. */
export function holdersOf(name) {
  const fold = (text) => text.normalize("NFKC").toLowerCase();
  const wanted = fold(name);
  const pairs = allNames().filter(([other]) => fold(other) === wanted);
  return [...new Map(pairs.map(([, address]) => [address.toLowerCase(), address])).values()];
}

/** A link to an account, by its name if it has one. `contract` is the code that the address had at the time. */
export function account(address, contract) {
  const name = nameOf(address);
  const text = name
    ? make("bdi", { class: "name" }, plain(name, 40))
    : make("span", { class: "code" }, short(address));
  return make(
    "a",
    { href: `#/account/${address}`, title: address },
    text,
    !name && codeMatch(address, contract),
  );
}

/** Like `account`, but a match of the code stands in for the address. Its brackets still set it apart from a name. */
export function briefAccount(address, contract) {
  const match = !nameOf(address) && codeMatch(address, contract);
  if (!match) return account(address, null);
  match.firstChild.textContent = match.firstChild.textContent.trimStart();
  match.title = `${address}. ${match.title}`;
  return make("a", { href: `#/account/${address}` }, match);
}

/** The match of an address's code in the node's catalogue. A match is not a name, so it has brackets. */
export function codeMatch(address, contract = contractAt(address)) {
  if (contract?.precompile)
    return make("span", { class: "quiet match" }, ` [precompile ${contract.precompile}]`);
  const label = contract?.label;
  if (!label) return null;
  const title =
    "The code matches the node's catalogue. Anyone can deploy the same code, so check the address.";
  return make("span", { class: "quiet match", title }, " [", make("bdi", null, plain(label, 240)), "]");
}

/** A link to an account with its whole address, and a button that copies it. */
export function wholeAccount(address) {
  const name = nameOf(address);
  return make(
    "span",
    { class: "whole" },
    name && [account(address), " "],
    copyable(address, "the address", name ? address : make("a", { href: `#/account/${address}` }, address)),
    codeMatch(address),
  );
}

export function transaction(id) {
  return make("a", { href: `#/tx/${id}`, class: "code", title: id }, short(id));
}

export function block(height) {
  return make("a", { href: `#/block/${height}` }, grouped(height));
}

/** An amount of SYN. The tooltip shows the exact value. */
export function money(wei, write = brief) {
  return make("span", { class: "money", title: `${exact(wei)} = ${grouped(wei)} wei` }, write(wei));
}

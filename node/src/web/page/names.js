// Names of accounts, and how accounts, blocks, transactions and amounts are shown.

import { DEV, HARDHAT } from "./accounts.js";
import { contractAt } from "./catalogue.js";
import { givenNames, localNames } from "./contacts.js";
import { copyable, make } from "./dom.js";
import { brief, exact, grouped, short } from "./format.js";
import { contractNamed, interfaceOf } from "./interfaces.js";
import { chain } from "./live.js";
import { plain } from "./text.js";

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

/** The account's name, or `undefined`. */
export function nameOf(address) {
  const among = (names) => names.find(([, other]) => other.toLowerCase() === address.toLowerCase())?.[0];
  return among(givenNames()) ?? (interfaceOf(address)?.name || among(known()));
}

/** The account with this name, or `undefined`. */
export function accountNamed(name) {
  const names = [...givenNames(), ...known()];
  return names.find(([other]) => other.toLowerCase() === name.toLowerCase())?.[1] ?? contractNamed(name);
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

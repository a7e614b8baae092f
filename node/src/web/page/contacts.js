// Names for addresses: those that the reader gives, and on a local test network those of the command's wallet.
//
// The browser keeps the reader's names, and no server gets them.

import { fetchOwn } from "./own.js";
import { settings } from "./settings.js";

const STORE = "synod.names";

/** Pairs of a name and an address. */
let [given, local] = [load(), []];

function load() {
  try {
    const pairs = JSON.parse(localStorage.getItem(STORE));
    return pairs.filter(([name, address]) => typeof name === "string" && typeof address === "string");
  } catch {
    return [];
  }
}

/** The names that the reader gave. */
export function givenNames() {
  return given;
}

/** The names of the accounts and contracts in the wallet beside a local test network. */
export function localNames() {
  return local;
}

/** Reads the names anew: the command, or another tab, may have changed them. */
export async function refreshNames() {
  given = load();
  if (!(await settings).sends) return;
  try {
    local = Object.entries(await (await fetchOwn("/page/names.json")).json());
  } catch {
    // The node does not answer, and the names stay as they were.
  }
}

/** Names an address; an empty name removes the one that it has. Throws with a sentence. */
export function giveName(address, name) {
  const others = load().filter(([, other]) => other.toLowerCase() !== address.toLowerCase());
  const next = name ? [...others, [name, address]] : others;
  try {
    localStorage.setItem(STORE, JSON.stringify(next));
  } catch {
    throw new Error("the browser has no room for it, or keeps nothing for this page");
  }
  given = next;
}

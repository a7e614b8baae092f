// Names for addresses. They come from the user and, on a local test network, from the CLI's wallet.
//
// The user's names are stored in the browser and are never sent to a server.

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

/** The names that the user assigned. */
export function givenNames() {
  return given;
}

/** The account and contract names from the wallet of a local test network. */
export function localNames() {
  return local;
}

/** Reloads the names, which the CLI or another tab may have changed. */
export async function refreshNames() {
  given = load();
  if (!(await settings).sends) return;
  try {
    local = Object.entries(await (await fetchOwn("/page/names.json")).json());
  } catch {
    // Keep the previous names if the node does not respond.
  }
}

/** Names an address, or removes its name if `name` is empty. Throws if the browser cannot store the change. */
export function giveName(address, name) {
  const others = load().filter(([, other]) => other.toLowerCase() !== address.toLowerCase());
  const next = name ? [...others, [name, address]] : others;
  try {
    localStorage.setItem(STORE, JSON.stringify(next));
  } catch {
    throw new Error("the name could not be saved, because the browser's storage is full or disabled");
  }
  given = next;
}

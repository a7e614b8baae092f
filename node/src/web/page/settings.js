// The explorer features that the node enables for this visitor.

import { fetchOwn } from "./own.js";

const RETRY_MS = 2000;

/** `sends` is true if the node accepts transactions from the explorer. `rpc` is the RPC URL for browser wallets. */
export const settings = fetchSettings();

async function fetchSettings() {
  for (;;) {
    try {
      return await (await fetchOwn("/page/settings.json")).json();
    } catch {
      // The node is restarting.
      await new Promise((done) => setTimeout(done, RETRY_MS));
    }
  }
}

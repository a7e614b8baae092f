// The explorer features that the node enables for this visitor.

import { fetchOwn } from "./own.js";

/** `sends` is true if the node accepts transactions from the explorer. `rpc` is the RPC URL for browser wallets. */
export const settings = fetchOwn("/page/settings.json")
  .then((answer) => answer.json())
  .catch(() => ({}));

// What the node offers to this visitor, beside the chain.

import { fetchOwn } from "./own.js";

/** `sends`: whether it takes transactions from this page. `rpc`: where wallets in this browser reach its RPC. */
export const settings = fetchOwn("/page/settings.json")
  .then((answer) => answer.json())
  .catch(() => ({}));

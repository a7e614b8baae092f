// The node connection and chain state that all views share.

import { Chain } from "./chain.js";
import { Node } from "./node.js";

const scheme = location.protocol === "https:" ? "wss:" : "ws:";

export const node = new Node(`${scheme}//${location.host}/page/rpc`);
export const chain = new Chain(node);

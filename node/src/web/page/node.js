// The connection to the node: one WebSocket for requests and subscriptions.
//
// The connection is restored automatically. All requests are idempotent, including submissions, so unanswered
// requests are sent again. Subscriptions resume after the last block that they received.

import { fetchOwn } from "./own.js";

const IN_FLIGHT = 16;
/** The delay before a rejected subscription is restarted. */
const REFUSED_MS = 1000;
const PAUSES = [250, 500, 1000, 2000];

/** An error response from the node, with its code and hint. */
export class RpcError extends Error {
  constructor({ message, data }) {
    super(message);
    this.code = data?.code;
    this.hint = data?.hint;
  }
}

export class Node extends EventTarget {
  #url;
  #socket = null;
  #number = 0;
  #failures = 0;
  #queue = [];
  #sent = new Map();
  #followers = new Set();

  /** `isOpen` is true while connected. `isLost` is true after a connection was rejected or closed. */
  isOpen = false;
  isLost = false;
  /** Why the connection is unavailable, if the node gives a reason. */
  reason = null;

  constructor(url) {
    super();
    this.#url = url;
    this.#open();
  }

  /** Calls a method. */
  call(method, ...params) {
    return this.#ask({ method, params, tries: 0 });
  }

  /** Calls `hear` with each event of a topic until `signal` aborts. `lost` is called if blocks were missed. */
  follow(topic, options, hear, lost, signal) {
    const follower = { topic, options, hear, lost, id: null };
    this.#followers.add(follower);
    if (this.isOpen) this.#subscribe(follower);
    signal?.addEventListener("abort", () => {
      this.#followers.delete(follower);
      if (this.isOpen && follower.id) this.call("synod_unsubscribe", follower.id).catch(() => {});
    });
  }

  #ask(request) {
    return new Promise((resolve, reject) => {
      this.#queue.push({ ...request, resolve, reject });
      this.#send();
    });
  }

  #send() {
    while (this.isOpen && this.#sent.size < IN_FLIGHT && this.#queue.length > 0) {
      const request = this.#queue.shift();
      const id = (this.#number += 1);
      this.#sent.set(id, request);
      const { method, params } = request;
      this.#socket.send(JSON.stringify({ jsonrpc: "2.0", id, method, params }));
    }
  }

  #open() {
    const socket = (this.#socket = new WebSocket(this.#url));
    socket.onmessage = ({ data }) => this.#hear(JSON.parse(data));
    socket.onclose = () => this.#close();
    socket.onopen = () => {
      this.isOpen = true;
      this.isLost = false;
      this.reason = null;
      this.#failures = 0;
      this.#followers.forEach((follower) => this.#subscribe(follower));
      this.#send();
      this.dispatchEvent(new Event("change"));
    };
  }

  #close() {
    this.isOpen = false;
    this.isLost = true;
    const unanswered = [...this.#sent.values()];
    this.#sent.clear();
    // Subscriptions are recreated after reconnecting.
    this.#queue.unshift(...unanswered.filter((request) => !request.follows));
    const pause = PAUSES[Math.min(this.#failures, PAUSES.length - 1)];
    this.#failures += 1;
    this.#askWhy();
    setTimeout(() => this.#open(), pause);
    this.dispatchEvent(new Event("change"));
  }

  /** Asks over HTTP why the WebSocket failed. A starting node has no RPC yet, but reports its progress. */
  async #askWhy() {
    try {
      const answer = await fetchOwn("/ready");
      const [reason] = (await answer.text()).split("\n");
      this.reason = (await tabLimitError()) ?? (answer.ok ? null : reason);
    } catch {
      this.reason = null;
    }
    this.dispatchEvent(new Event("change"));
  }

  #hear({ id, result, error, params }) {
    if (params) {
      const follower = [...this.#followers].find((one) => one.id === params.subscription);
      if (follower) this.#pass(follower, params.result);
      return;
    }
    const request = this.#sent.get(id);
    this.#sent.delete(id);
    if (request && isTemporary(error) && request.tries < 8) {
      request.tries += 1;
      setTimeout(() => {
        this.#queue.push(request);
        this.#send();
      }, 100 << request.tries);
    } else if (error) request?.reject(new RpcError(error));
    else request?.resolve(result);
    this.#send();
  }

  #pass(follower, event) {
    if (event.kind === "ended") {
      this.#subscribe(follower);
      return;
    }
    follower.options.cursor = event.cursor;
    follower.hear(event);
  }

  async #subscribe(follower) {
    follower.id = null;
    const { topic, options } = follower;
    try {
      follower.id = await this.#ask({
        method: "synod_subscribe",
        params: [topic, options],
        tries: 0,
        follows: true,
      });
    } catch {
      // The node does not know the last block: it is on another chain, or far ahead.
      this.#followers.delete(follower);
      setTimeout(follower.lost, REFUSED_MS);
    }
  }
}

/** The node's error if too many tabs are open. A browser does not tell why a WebSocket was rejected. */
async function tabLimitError() {
  const response = await fetchOwn("/page/rpc");
  if (response.status !== 429) return null;
  const { error } = await response.json();
  return `${error.message}; ${error.data.hint}`;
}

/** Whether an error is temporary, so that the request should be retried. */
function isTemporary(error) {
  return error?.data?.code === "busy" || error?.data?.details?.rate_limited;
}

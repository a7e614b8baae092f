// The connection to the node: one WebSocket for requests and subscriptions.
//
// The connection is restored automatically. All requests are idempotent, including submissions, so unanswered
// requests are sent again. Subscriptions end with their connection, because the node may return with another chain.

import { fetchOwn } from "./own.js";

const IN_FLIGHT = 16;
/** How long a request waits for its response, or for a connection. */
const TIMEOUT_MS = 30_000;
/** These requests skip the queue, so that a long download is not mistaken for a node that hangs. */
const URGENT = ["synod_status", "synod_recent", "synod_validators"];
/** How often the node is asked for its reason while an attempt to connect takes long. */
const REASON_INTERVAL_MS = 3000;
const PAUSES = [250, 500, 1000, 2000];

/** An error response from the node, with its code, hint and details. */
export class RpcError extends Error {
  constructor({ message, data }) {
    super(message);
    this.code = data?.code;
    this.hint = data?.hint;
    this.details = data?.details;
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
  #lastMessageAt = 0;
  #reasonTimer;

  /** `isOpen` is true while connected. `isLost` is true after a connection was rejected or closed. */
  isOpen = false;
  isLost = false;
  /** Why the connection is unavailable, if the node gives a reason. */
  reason = null;
  /** The number of connections that were opened. */
  connections = 0;

  constructor(url) {
    super();
    this.#url = url;
    this.#open();
    setInterval(() => this.#expire(), 1000);
  }

  /** Calls a method. */
  call(method, ...params) {
    return this.#ask({ method, params, tries: 0 });
  }

  /**
   * Calls `hear` with each event of a topic, until `signal` aborts or the connection closes. `lost` is called if the
   * node rejects or cannot continue the subscription.
   */
  follow(topic, options, hear, lost, signal) {
    if (signal.aborted) return;
    const follower = { topic, options, hear, lost, id: null };
    this.#followers.add(follower);
    this.#subscribe(follower);
    signal.addEventListener("abort", () => {
      if (this.#followers.delete(follower)) this.#unsubscribe(follower);
    });
  }

  #ask(request) {
    return new Promise((resolve, reject) => this.#enqueue({ ...request, resolve, reject }));
  }

  #enqueue(request) {
    request.waitsSince = performance.now();
    if (URGENT.includes(request.method)) this.#queue.unshift(request);
    else this.#queue.push(request);
    this.#send();
  }

  #send() {
    while (this.isOpen && this.#sent.size < IN_FLIGHT && this.#queue.length > 0) {
      const request = this.#queue.shift();
      const id = (this.#number += 1);
      request.waitsSince = performance.now();
      this.#sent.set(id, request);
      const { method, params } = request;
      this.#socket.send(JSON.stringify({ jsonrpc: "2.0", id, method, params }));
    }
  }

  /** Rejects the requests that have waited too long, and replaces a connection that has gone silent. */
  #expire() {
    const cutoff = performance.now() - TIMEOUT_MS;
    const isLate = (request) => request.waitsSince < cutoff;
    const late = [...this.#sent].filter(([, request]) => isLate(request));
    for (const [id, request] of late) {
      this.#sent.delete(id);
      request.reject(timeoutError());
    }
    if (late.length > 0 && this.#lastMessageAt < cutoff) this.#close();
    // While the node responds, a request in the queue only waits for its turn.
    if (!this.isOpen) {
      for (const request of this.#queue.filter(isLate)) request.reject(timeoutError());
      this.#queue = this.#queue.filter((request) => !isLate(request));
    }
    this.#send();
  }

  #open() {
    const socket = (this.#socket = new WebSocket(this.#url));
    const deadline = setTimeout(
      () => socket.readyState === WebSocket.CONNECTING && socket.close(),
      TIMEOUT_MS,
    );
    socket.onmessage = ({ data }) => this.#hear(JSON.parse(data));
    socket.onclose = () => this.#close();
    socket.onopen = () => {
      clearTimeout(deadline);
      clearTimeout(this.#reasonTimer);
      this.isOpen = true;
      this.isLost = false;
      this.reason = null;
      this.connections += 1;
      this.#failures = 0;
      this.#send();
      this.dispatchEvent(new Event("change"));
    };
  }

  #close() {
    // A node that hangs does not confirm the closing, so the socket's own event could take minutes.
    this.#socket.onmessage = null;
    this.#socket.onclose = null;
    this.#socket.close();
    this.isOpen = false;
    this.isLost = true;
    this.#followers.clear();
    const unanswered = [...this.#sent.values(), ...this.#queue];
    this.#sent.clear();
    this.#queue = unanswered.filter(
      ({ method }) => !["synod_subscribe", "synod_unsubscribe"].includes(method),
    );
    const pause = PAUSES[Math.min(this.#failures, PAUSES.length - 1)];
    this.#failures += 1;
    this.#askWhy();
    setTimeout(() => this.#open(), pause);
    this.dispatchEvent(new Event("change"));
  }

  /** Asks over HTTP why the WebSocket failed. A starting node has no RPC yet, but reports its progress. */
  async #askWhy() {
    const { connections } = this;
    const reason = await fetchReason().catch(() => null);
    // A node that resumes answers late, while it has yet to reconnect to its peers. If that response were kept, the
    // next outage would be blamed on the other members.
    if (this.connections !== connections) return;
    this.reason = reason;
    this.dispatchEvent(new Event("change"));
    clearTimeout(this.#reasonTimer);
    this.#reasonTimer = setTimeout(() => this.#askWhy(), REASON_INTERVAL_MS);
  }

  #hear({ id, result, error, params }) {
    this.#lastMessageAt = performance.now();
    if (params) {
      const follower = [...this.#followers].find((one) => one.id === params.subscription);
      if (follower) this.#pass(follower, params.result);
      return;
    }
    const request = this.#sent.get(id);
    this.#sent.delete(id);
    if (request && isTemporary(error) && request.tries < 8) {
      request.tries += 1;
      setTimeout(() => this.#enqueue(request), 100 << request.tries);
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
      follower.id = await this.call("synod_subscribe", topic, options);
      if (!this.#followers.has(follower)) this.#unsubscribe(follower);
    } catch {
      // The node does not know the last block: it is on another chain, or far ahead.
      if (this.#followers.delete(follower)) follower.lost();
    }
  }

  #unsubscribe({ id }) {
    if (id !== null) this.call("synod_unsubscribe", id).catch(() => {});
  }
}

function timeoutError() {
  return new Error(`the node did not respond within ${TIMEOUT_MS / 1000} seconds`);
}

/** The node's own explanation of why it rejects connections, or `null`. */
async function fetchReason() {
  const response = await fetchOwn("/ready");
  const [reason] = (await response.text()).split("\n");
  return (await tabLimitError()) ?? (response.ok ? null : reason);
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

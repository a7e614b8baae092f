// Requests to the node that serves the page.

const TIMEOUT_MS = 10_000;

/** Fetches a path. Browsers refuse a relative one while the page's own address has `user:token@`. */
export function fetchOwn(path) {
  return fetch(location.origin + path, { signal: AbortSignal.timeout(TIMEOUT_MS) });
}

// Requests to the node that serves the page.

/** Fetches a path. Browsers refuse a relative one while the page's own address has `user:token@`. */
export function fetchOwn(path) {
  return fetch(location.origin + path);
}

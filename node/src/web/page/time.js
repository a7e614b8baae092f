// Dates, and relative times such as "3 s ago" that update every second. Relative times use the node's clock.

import { make } from "./dom.js";

let ahead = 0;

/** Records the node's current time. */
export function setClock(millis) {
  ahead = millis - Date.now();
}

export function now() {
  return Date.now() + ahead;
}

/** How long ago something was. */
export function ago(millis) {
  const seconds = Math.floor((now() - millis) / 1000);
  if (seconds < 1) return "now";
  if (seconds < 60) return `${seconds} s ago`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ago`;
  if (seconds < 48 * 3600) return `${Math.floor(seconds / 3600)} h ago`;
  return `${Math.floor(seconds / 86400)} days ago`;
}

/** "Tue, 22 Dec 2026, 04:40:24", in the reader's time zone. */
export function date(millis) {
  const style = {
    weekday: "short",
    day: "numeric",
    month: "short",
    year: "numeric",
    hour: "2-digit",
    minute: "2-digit",
    second: "2-digit",
  };
  return new Intl.DateTimeFormat(undefined, { ...style, hour12: false }).format(millis);
}

/** An element that shows a relative time and keeps it up to date. */
export function since(millis) {
  return make(
    "time",
    { datetime: new Date(millis).toISOString(), title: date(millis), "data-since": millis },
    ago(millis),
  );
}

setInterval(() => {
  for (const time of document.querySelectorAll("time[data-since]")) {
    const text = ago(Number(time.dataset.since));
    if (time.textContent !== text) time.textContent = text;
  }
}, 1000);

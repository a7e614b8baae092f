// Builds DOM elements. Any child that is not an element becomes a text node, so untrusted text is never parsed as
// markup.

import { byteLength, bytes } from "./format.js";
import { plain } from "./text.js";

const SVG = "http://www.w3.org/2000/svg";

/**
 * Creates an HTML element. Function properties (`onclick`) become listeners. Properties and children that are `null`
 * or `false` are omitted.
 */
export function make(name, properties, ...children) {
  return fill(document.createElement(name), properties, children);
}

/** Creates an SVG element, with the same arguments as `make`. */
export function draw(name, properties, ...children) {
  return fill(document.createElementNS(SVG, name), properties, children);
}

function fill(element, properties, children) {
  for (const [name, value] of Object.entries(properties ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (typeof value === "function") element.addEventListener(name.slice(2), value);
    else element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...present(children));
  return element;
}

function present(children) {
  return children.flat(Infinity).filter((child) => ![null, undefined, false].includes(child));
}

/** Sets an element's text if it has changed. */
export function write(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** Replaces an element's children if they have changed. */
export function refill(element, ...children) {
  const next = [...make("div", null, children).childNodes];
  const old = [...element.childNodes];
  if (old.length === next.length && old.every((node, at) => node.isEqualNode(next[at]))) return;
  replace(element, next);
}

/** Replaces an element's children, even by copies that look the same. A focused link keeps the focus. */
export function replace(element, ...children) {
  const next = present(children);
  const old = element.childNodes;
  if (old.length === next.length && next.every((child, at) => child === old[at])) return;
  const focused = element.contains(document.activeElement) && document.activeElement.getAttribute("href");
  element.replaceChildren(...next);
  const links = [...element.querySelectorAll("a")];
  if (focused) links.find((link) => link.getAttribute("href") === focused)?.focus({ preventScroll: true });
}

/** Makes a list show these items. Rows that stay are not touched, so that only new ones are animated. */
export function sync(list, items, key, build) {
  const rows = new Map([...list.children].map((row) => [row.dataset.key, row]));
  const wanted = new Set(items.map((item) => String(key(item))));
  for (const [name, row] of rows) if (!wanted.has(name)) row.remove();
  let place = list.firstElementChild;
  for (const item of items) {
    const name = String(key(item));
    const row = rows.get(name) ?? build(item);
    row.dataset.key = name;
    if (row === place) place = place.nextElementSibling;
    else list.insertBefore(row, place);
  }
}

/** Whether the pointer or the keyboard focus is in a list, in which case its rows must not move. */
export function isHeld(list) {
  const hovers = matchMedia("(hover: hover)").matches && list.matches(":hover");
  return hovers || list.matches(":focus-within");
}

/** Text with a button that copies it. */
export function copyable(text, what, shown = text) {
  const button = make(
    "button",
    { type: "button", class: "copy", "aria-label": `Copy ${what}`, onclick: copy },
    draw(
      "svg",
      { viewBox: "0 0 16 16", "aria-hidden": "true" },
      draw("rect", { x: 5.5, y: 5.5, width: 8, height: 8, rx: 1.5 }),
      draw("path", { d: "M10.5 3.5v-.5a1 1 0 0 0-1-1h-6a1 1 0 0 0-1 1v6a1 1 0 0 0 1 1h.5" }),
    ),
  );
  async function copy() {
    const done = await toClipboard(text);
    button.dataset.said = done ? "copied" : "not copied";
    setTimeout(() => delete button.dataset.said, 1500);
  }
  return make("span", { class: "copyable" }, make("span", { class: "code" }, shown), button);
}

/** Copies text. The Clipboard API needs localhost or HTTPS, so other origins fall back to `execCommand`. */
async function toClipboard(text) {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    const field = make("textarea", { readonly: true, class: "hidden" });
    field.value = text;
    document.body.append(field);
    field.select();
    const done = document.execCommand("copy");
    field.remove();
    return done;
  }
}

/** Offers a blob as a file. */
export function download(name, file) {
  const url = URL.createObjectURL(file);
  make("a", { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 1000);
}

/** Content that is collapsed until the user opens it. */
export function folded(summary, ...content) {
  return make("details", null, make("summary", null, summary), content);
}

/** A line with a button that shows more below it. `build` creates that content when it is first shown. */
export function expandable(line, build) {
  const expansion = make("div", { class: "expansion", hidden: true });
  const button = make(
    "button",
    { type: "button", class: "more", "aria-expanded": "false", onclick },
    "details",
  );
  function onclick() {
    if (!expansion.hasChildNodes()) refill(expansion, build());
    expansion.hidden = !expansion.hidden;
    button.setAttribute("aria-expanded", !expansion.hidden);
  }
  return [line, button, expansion];
}

/** A collapsed hex string with its size and a copy button. The button also copies digits that are cut off. */
export function rawBytes(label, hex) {
  const content = make("div", { class: "raw" }, copyable(hex, "the bytes", plain(hex, 20_000)));
  return folded(`${label} (${bytes(byteLength(hex))})`, content);
}

/** Rows of a name and a value. */
export function facts(rows, style = "facts") {
  return make(
    "dl",
    { class: style },
    rows
      .filter(Boolean)
      .map(([name, ...value]) => make("div", null, make("dt", null, name), make("dd", null, ...value))),
  );
}

/** A table whose columns are `[heading, class]`. Columns with the class `wide` are hidden on narrow screens. */
export function table(caption, columns, body) {
  const heads = columns.map(([heading, style]) => make("th", { scope: "col", class: style }, heading));
  return make(
    "div",
    { class: "scroll" },
    make(
      "table",
      null,
      make("caption", { class: "hidden" }, caption),
      make("thead", null, make("tr", null, heads)),
      body,
    ),
  );
}

/** Displays an error's message and hint. */
export function problem(error) {
  return make(
    "div",
    { class: "problem" },
    make("p", null, prose(error.message)),
    error.hint && make("p", { class: "quiet" }, prose(error.hint)),
  );
}

/** Shows a form's warnings while the user types. `read` parses the fields and passes each warning to its callback. */
export function liveWarnings(form, read) {
  const list = make("div", { class: "doubts", role: "status" });
  const update = () => {
    const found = new Set();
    try {
      read((warning) => found.add(warning));
    } catch {
      // The user is still typing. Errors are shown when the form is submitted.
    }
    refill(
      list,
      ...[...found].map((warning) => make("p", { class: "notice" }, `Warning: ${plain(warning)}.`)),
    );
  };
  for (const event of ["input", "submit"]) form.addEventListener(event, update);
  form.querySelector("button").before(list);
}

/** Formats a message from the node. Text between backticks is shown as code. */
export function prose(text) {
  return sentence(text)
    .split("`")
    .map((part, at) => (at % 2 ? make("code", null, part) : part));
}

export function sentence(text) {
  // The message may quote an untrusted name or revert reason.
  const whole = plain(text, 2000);
  return whole.charAt(0).toUpperCase() + whole.slice(1) + (/[.!?]$/.test(whole) ? "" : ".");
}

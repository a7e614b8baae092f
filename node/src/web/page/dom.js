// Builds the page's elements. A child that is no element becomes text, so nothing that a user wrote is ever
// read as markup.

import { plain } from "./text.js";

const SVG = "http://www.w3.org/2000/svg";

/**
 * An HTML element. A function is a listener (`onclick`); `null` and `false` leave a property or a child out.
 */
export function make(name, properties, ...children) {
  return fill(document.createElement(name), properties, children);
}

/** The same for a drawing. */
export function draw(name, properties, ...children) {
  return fill(document.createElementNS(SVG, name), properties, children);
}

function fill(element, properties, children) {
  for (const [name, value] of Object.entries(properties ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (typeof value === "function") element.addEventListener(name.slice(2), value);
    else element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...children.flat(Infinity).filter((child) => ![null, undefined, false].includes(child)));
  return element;
}

/** Writes a text, if it differs. */
export function write(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** Replaces what is in an element. What would look the same stays, and so does the focus on a link. */
export function refill(element, ...children) {
  const next = [...make("div", null, children).childNodes];
  const old = [...element.childNodes];
  if (old.length === next.length && old.every((node, at) => node.isEqualNode(next[at]))) return;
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

/** Whether the reader points at a list, or is inside it with the keyboard: then its rows must not move. */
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

/** Browsers give pages the clipboard on localhost and over HTTPS only. Elsewhere the old way still works. */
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

/** A table. Columns are `[heading, class]`; a phone leaves those of the class `wide` out. */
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

/** What went wrong, and what to do. */
export function problem(error) {
  return make(
    "div",
    { class: "problem" },
    make("p", null, prose(error.message)),
    error.hint && make("p", { class: "quiet" }, prose(error.hint)),
  );
}

/**
 * Shows a form's warnings while the reader types, so before anything is sent. `read` reads its fields, and passes each
 * warning to its argument.
 */
export function doubts(form, read) {
  const list = make("div", { class: "doubts", role: "status" });
  const update = () => {
    const found = new Set();
    try {
      read((warning) => found.add(warning));
    } catch {
      // The reader is still typing. A mistake is shown when the form is sent.
    }
    refill(
      list,
      ...[...found].map((warning) => make("p", { class: "notice" }, `Warning: ${plain(warning)}.`)),
    );
  };
  for (const event of ["input", "submit"]) form.addEventListener(event, update);
  form.querySelector("button").before(list);
}

/** A sentence of the node, with its commands between backquotes as such. */
export function prose(text) {
  return sentence(text)
    .split("`")
    .map((part, at) => (at % 2 ? make("code", null, part) : part));
}

export function sentence(text) {
  // It may quote a name, or a contract's reason.
  const whole = plain(text, 2000);
  return whole.charAt(0).toUpperCase() + whole.slice(1) + (/[.!?]$/.test(whole) ? "" : ".");
}

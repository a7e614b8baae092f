// Creates and finds elements. Strings become text nodes, so a script's text is never parsed as markup.

/** @typedef {Node | string | false | null | undefined} Child A child element or text. Empty values are skipped. */

/** @param {string} id */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/**
 * Replaces an element's children.
 * @param {Element} element
 * @param {...(Child | Child[])} children
 */
export function fill(element, ...children) {
  element.replaceChildren(...children.flat().flatMap((child) => child || []));
}

/**
 * Creates an HTML element.
 * @param {string} name
 * @param {string} className
 * @param {...(Child | Child[])} children
 */
export function make(name, className, ...children) {
  const element = Object.assign(document.createElement(name), { className });
  fill(element, ...children);
  return element;
}

/**
 * @param {string} className
 * @param {string} href
 * @param {string} text
 */
export const link = (className, href, text) => Object.assign(make("a", className, text), { href });

/**
 * Creates an SVG element.
 * @param {string} name
 * @param {Record<string, string | number>} attributes
 * @param {...(Child | Child[])} children
 */
export function draw(name, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, String(value));
  fill(element, ...children);
  return element;
}

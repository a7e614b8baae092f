// Tabs within a view. The selected tab is the third part of the URL, as in `#/account/0x…/functions`, so it survives a
// reload and can be shared.

import { make } from "./dom.js";

/**
 * A row of tabs and their panels. The first tab is selected unless the URL names another.
 * @param {string} label
 * @param {[title: string, ...content: unknown[]][]} sections
 */
export function tabs(label, sections) {
  const names = sections.map(([title]) => title.toLowerCase());
  const buttons = sections.map(([title], index) => {
    const links = { id: `tab-${names[index]}`, "aria-controls": `panel-${names[index]}` };
    return make("button", { type: "button", role: "tab", ...links, onclick: () => choose(index) }, title);
  });
  const panels = sections.map(([, ...content], index) => {
    const links = { id: `panel-${names[index]}`, "aria-labelledby": `tab-${names[index]}` };
    return make("div", { role: "tabpanel", ...links }, content);
  });

  /** @param {number} selected */
  function select(selected) {
    buttons.forEach((button, index) => {
      button.setAttribute("aria-selected", String(index === selected));
      button.tabIndex = index === selected ? 0 : -1;
      panels[index].hidden = index !== selected;
    });
  }

  /** @param {number} index */
  function choose(index) {
    select(index);
    buttons[index].focus();
    // Unlike a link, this does not render the view again, so the forms keep their contents.
    history.replaceState(null, "", `${viewHash()}/${names[index]}`);
  }

  /** @param {KeyboardEvent} event */
  function onkeydown({ key, target, altKey, ctrlKey, metaKey }) {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[key];
    if (!step || altKey || ctrlKey || metaKey) return;
    choose((buttons.indexOf(target) + step + buttons.length) % buttons.length);
  }

  select(Math.max(names.indexOf(location.hash.split("/")[3]), 0));
  const list = make("div", { role: "tablist", "aria-label": label, onkeydown }, buttons);
  return make("div", { class: "tabs" }, list, panels);
}

/** The URL's fragment without the tab. */
export function viewHash() {
  return location.hash.split("/").slice(0, 3).join("/");
}

// The form in which the user names an address.

import { giveName, givenNames, refreshNames } from "./contacts.js";
import { make, problem } from "./dom.js";
import { holdersOf } from "./names.js";
import { isReserved } from "./search.js";
import { bare, quoted } from "./text.js";

/** Throws unless `address` may get this name. An empty name is allowed. */
export async function checkName(name, address) {
  if (!name) return;
  if (isReserved(name))
    throw new Error(`${quoted(name)} looks like a block or an address; choose another name`);
  await refreshNames();
  const holder = holdersOf(name).find((other) => other.toLowerCase() !== address.toLowerCase());
  if (holder) throw new Error(`${quoted(name)} is already the name of ${holder}; choose another name`);
}

export function nameForm(address) {
  const isThis = (other) => other.toLowerCase() === address.toLowerCase();
  const [own] = givenNames().find(([, other]) => isThis(other)) ?? [];
  const answer = make("div", { role: "status" });
  const field = make("input", { name: "name", value: own, maxlength: 40, autocomplete: "off" });
  const form = make(
    "form",
    { class: "form naming", onsubmit: save },
    make("label", null, "Name (stored only in this browser)", field),
    make(
      "p",
      { class: "buttons" },
      make("button", { class: "main" }, "Save the name"),
      own && make("button", { type: "button", onclick: () => change("") }, "Remove the name"),
    ),
    answer,
  );
  return make(
    "details",
    null,
    make("summary", null, own ? "Rename this address" : "Name this address"),
    form,
  );

  function save(event) {
    event.preventDefault();
    change(bare(field.value));
  }

  async function change(name) {
    try {
      await checkName(name, address);
      giveName(address, name);
      dispatchEvent(new Event("hashchange"));
    } catch (error) {
      answer.replaceChildren(problem(error));
    }
  }
}

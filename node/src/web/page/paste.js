// The form that takes a contract's interface: pasted, dropped or chosen as a file. The browser keeps it.

import { make, problem } from "./dom.js";
import { counted } from "./format.js";
import { dropInterface, interfaceOf, keepInterface } from "./interfaces.js";
import { plain } from "./text.js";

/** Artifacts of compilers have some megabytes at most. */
const MOST_BYTES = 16 * 1024 * 1024;

export function interfaceForm(address) {
  const own = interfaceOf(address);
  const answer = make("div", { role: "status" });
  const text = make("textarea", {
    name: "text",
    rows: 4,
    spellcheck: "false",
    required: true,
    "aria-label": "Interface",
    placeholder:
      "A JSON ABI, a compiler's artifact, or lines such as: function balanceOf(address) view returns (uint256)",
  });
  const file = make("input", {
    type: "file",
    accept: ".json,.abi,.sol,.txt",
    onchange: () => take(file.files[0]),
  });
  const name = make("input", {
    name: "name",
    value: own?.name,
    maxlength: 64,
    placeholder: "Token",
    autocomplete: "off",
  });
  const form = make(
    "form",
    { class: "form paste", onsubmit: save, ondrop: drop, ondragover: (event) => event.preventDefault() },
    make("label", null, "Name for this contract", name),
    text,
    make(
      "p",
      { class: "buttons" },
      make("button", { class: "main" }, "Keep it"),
      make("label", { class: "button" }, "Choose a file", file),
    ),
    answer,
  );
  const summary = own
    ? `${plain(own.name || "Its interface", 64)}: ${counted(own.entries.length, "declaration")}`
    : "Paste or drop its ABI";
  return make(
    "details",
    { open: !own },
    make("summary", null, summary),
    form,
    own && make("button", { type: "button", onclick: forget }, "Forget this interface"),
  );
  async function take(source) {
    if (!source) return;
    if (source.size > MOST_BYTES)
      return answer.replaceChildren(problem(new Error("this file is larger than any ABI")));
    text.value = await source.text();
    name.value ||= source.name.replace(/\.\w+$/, "");
    save();
  }

  function drop(event) {
    event.preventDefault();
    const [source] = event.dataTransfer.files;
    if (source) take(source);
    else text.value = event.dataTransfer.getData("text");
  }

  function save(event) {
    event?.preventDefault();
    change(() => keepInterface(address, name.value, text.value));
  }

  function forget() {
    change(() => dropInterface(address));
  }

  function change(act) {
    try {
      act();
      // Names, calls and events read differently now: the view is shown anew.
      dispatchEvent(new Event("hashchange"));
    } catch (error) {
      answer.replaceChildren(problem(error));
    }
  }
}

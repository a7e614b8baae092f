// The form that accepts a contract's ABI as pasted text or as a file. The ABI is stored in the browser.

import { make, problem } from "./dom.js";
import { counted } from "./format.js";
import {
  confirmInterface,
  dropInterface,
  interfaceOf,
  keepInterface,
  storedInterface,
} from "./interfaces.js";
import { checkName } from "./naming.js";
import { bare, plain, quoted } from "./text.js";

/** The maximum file size. Compiler artifacts are at most a few megabytes. */
const MAX_BYTES = 16 * 1024 * 1024;

export function interfaceForm(address, codeHash) {
  const own = interfaceOf(address);
  const unconfirmed = !own && storedInterface(address);
  const answer = make("div", { role: "status" });
  const text = make("textarea", {
    name: "text",
    rows: 4,
    spellcheck: "false",
    required: true,
    "aria-label": "ABI",
    placeholder:
      "A JSON ABI, a compiler artifact, or declarations such as: function balanceOf(address) view returns (uint256)",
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
      make("button", { class: "main" }, "Save the ABI"),
      make("label", { class: "button" }, "Choose a file", file),
    ),
    answer,
  );
  const summary = own
    ? `${own.name ? `ABI of ${plain(own.name, 64)}` : "ABI"}: ${counted(own.entries.length, "declaration")}`
    : "Add an ABI";
  const removeButton = make("button", { type: "button", onclick: forget }, "Remove the ABI");
  return [
    unconfirmed && confirmation(),
    make("details", null, make("summary", null, summary), form, own && removeButton),
  ];

  function confirmation() {
    const confirm = () => change(() => confirmInterface(address, codeHash));
    const origin = unconfirmed.codeHash
      ? "An ABI was saved for different code at this address."
      : `An ABI named ${quoted(unconfirmed.name)} was saved for this address, possibly on another network.`;
    return [
      make("p", { class: "quiet" }, `${origin} Confirm it only if it belongs to this contract.`),
      make(
        "p",
        { class: "buttons" },
        make("button", { type: "button", onclick: confirm }, "Confirm the ABI"),
        removeButton,
      ),
    ];
  }

  async function take(source) {
    if (!source) return;
    if (source.size > MAX_BYTES)
      return answer.replaceChildren(problem(new Error("the file is too large: the limit is 16 MiB")));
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
    change(async () => {
      const chosen = bare(name.value).slice(0, 64);
      await checkName(chosen, address);
      keepInterface(address, codeHash, chosen, text.value);
    });
  }

  function forget() {
    change(() => dropInterface(address));
  }

  async function change(act) {
    try {
      await act();
      // Render the view again, because the ABI changes how names, calls and events are shown.
      dispatchEvent(new Event("hashchange"));
    } catch (error) {
      answer.replaceChildren(problem(error));
    }
  }
}

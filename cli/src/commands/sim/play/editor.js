// Fills the Script box. The box shows the moves that were played, but a move never erases text that has not been
// played: a rejected line, the lines below it, or whatever the student has typed.

import { byId } from "../show/dom.js";
import { linesOf } from "./address.js";

const box = /** @type {HTMLTextAreaElement} */ (byId("script"));

/** @type {string[]} The lines that lead to the position on the page. */
let played = [];

export const editorLines = () => linesOf(box.value);

/**
 * Replaces the box's text.
 * @param {string} script
 */
export function replaceScript(script) {
  box.value = script;
}

/**
 * Shows the script after a move. Unplayed lines at the end stay below the move. If the student has edited a played
 * line, the box stays as it is.
 * @param {string} script
 * @param {boolean} [isFromHistory]
 */
export function mergeScript(script, isFromHistory = false) {
  const typed = editorLines();
  const keepsPlayedLines = played.every((line, index) => line.trim() === (typed[index] ?? "").trim());
  if (keepsPlayedLines || typed.length === 0) {
    const lines = linesOf(script);
    const unplayed = typed.slice(played.length);
    // A script from the browser's history may itself end with these lines, if the first of them was rejected.
    const isIncluded = isFromHistory && lines.slice(-unplayed.length).join("\n") === unplayed.join("\n");
    box.value = [...lines, ...(isIncluded ? [] : unplayed)].join("\n");
  }
}

/** @param {string[]} lines the lines that lead to the position on the page */
export function setPlayedLines(lines) {
  played = lines;
  showUnplayedNote();
}

function showUnplayedNote() {
  byId("unplayed").hidden = editorLines().join("\n") === played.join("\n").trimEnd();
}

box.oninput = showUnplayedNote;
byId("discard").onclick = () => {
  box.value = played.join("\n");
  showUnplayedNote();
};

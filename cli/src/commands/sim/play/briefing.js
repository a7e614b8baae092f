// Builds the text above the picture: the task, the goals, the budget and the verdict.

import { link, make } from "../show/dom.js";
import { fragmentOf } from "./address.js";

/** @import { Frame } from "../show/frames.js" */
/** @import { Puzzle, Verdict } from "./api.js" */

/**
 * @param {Puzzle} puzzle
 * @param {Verdict} verdict
 * @param {string} [script] the student's moves, which the companion scene keeps for the way back
 */
export function puzzleBriefing(puzzle, { solved, goals, budget }, script) {
  const checklist = goals.map(({ text, met }) =>
    make("p", met ? "goal met" : "goal", met ? `✓ Goal met: ${text}` : `○ Goal: ${text}`),
  );
  if (solved) {
    const onward = puzzle.companion
      ? link("primary", fragmentOf({ companion: puzzle.name, script }), "See what stops this attack")
      : link("primary", "#", "Choose another puzzle");
    return [make("p", "", make("b", "verdict", "Solved! "), puzzle.lesson), ...checklist, onward];
  }
  const allowances = budget.map(({ verb, limit, used }) => `${limit - used} of ${limit} "${verb}" moves left`);
  const budgetLine = budget.length > 0 && make("p", "quiet", `Budget: ${allowances.join("; ")}`);
  return [make("p", "", puzzle.task), ...checklist, budgetLine];
}

/** @param {Verdict} verdict */
export function freePlayBriefing({ disagreement }) {
  if (disagreement) {
    return make("p", "", make("b", "verdict", "Disagreement! "), "Honest members have decided different values.");
  }
  return make("p", "", "Every move is allowed. Can you make honest members disagree, or take back a payment?");
}

/**
 * @param {string} name the name of the puzzle that the scene belongs to
 * @param {Frame[]} frames
 * @param {string} [script] the student's moves in that puzzle
 */
export function companionBriefing(name, frames, script) {
  const step = frames.find((frame) => frame.step.is_defence)?.address;
  return make(
    "div",
    "links",
    "In this scene, the protocol's assumption holds.",
    step && link("primary", fragmentOf({ companion: name, script, step }), `Go to step ${step}, where the attack fails`),
    link("", fragmentOf({ puzzle: name, script }), "Back to the puzzle"),
  );
}

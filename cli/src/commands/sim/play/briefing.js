// Builds the text above the picture: the task, the goals, the budget and the verdict.

import { link, make } from "../show/dom.js";
import { fragmentOf } from "./address.js";

/** @import { Frame } from "../show/frames.js" */
/** @import { PageAddress } from "./address.js" */
/** @import { GamePosition, Puzzle, ReversedPayment, Verdict } from "./api.js" */

/**
 * @param {Puzzle} puzzle
 * @param {Verdict} verdict
 * @param {PageAddress} address contains the student's moves, which the companion scene keeps for the way back
 * @param {Puzzle} [next] the next unsolved puzzle
 */
export function puzzleBriefing(puzzle, { solved, goals, budget }, { script, shown }, next) {
  const checklist = goals.map(({ text, met }) =>
    make("p", met ? "goal met" : "goal", met ? `✓ Goal met: ${text}` : `○ Goal: ${text}`),
  );
  if (solved) {
    const companion =
      puzzle.companion &&
      link("primary", fragmentOf({ companion: puzzle.name, script, shown }), "See what stops this attack");
    const retry = shown && link("", fragmentOf({ puzzle: puzzle.name }), "Solve it yourself");
    const verdict = make("b", "verdict", shown ? "This is the author's solution. " : "Solved! ");
    const onward = make("div", "links", companion, retry, nextLink(companion ? "" : "primary", next));
    return [make("p", "", verdict, puzzle.lesson), ...checklist, onward];
  }
  const allowances = budget.map(({ verb, limit, used }) => `${limit - used} of ${limit} "${verb}" moves left`);
  const budgetLine = budget.length > 0 && make("p", "quiet", `Budget: ${allowances.join("; ")}`);
  return [make("p", "", puzzle.task), ...checklist, budgetLine];
}

/** @param {GamePosition} position */
export function freePlayBriefing({ story, verdict, reversed_payments }) {
  const protocol = make("p", "goal", `Protocol: ${story.acts[story.acts.length - 1].protocol}`);
  if (verdict.disagreement) {
    const explanation = "Honest members have decided different values.";
    return [protocol, make("p", "", make("b", "verdict", "Disagreement! "), explanation)];
  }
  if (reversed_payments.length > 0) {
    const explanation = reversed_payments.map(describeReversal).join(" ");
    return [protocol, make("p", "", make("b", "verdict", "Payment taken back! "), explanation)];
  }
  const invitation = "Every move is allowed. Can you make honest members disagree, or take back a payment?";
  return [protocol, make("p", "", invitation)];
}

/** @param {ReversedPayment} reversal */
function describeReversal({ payment, miner, confirmations }) {
  const depth = `${confirmations} ${confirmations === 1 ? "confirmation" : "confirmations"}`;
  return `Payment ${payment} had ${depth} on the chain of miner ${miner}, and has disappeared from it.`;
}

/**
 * @param {string} name the name of the puzzle that the scene belongs to
 * @param {Frame[]} frames
 * @param {PageAddress} address contains the student's moves in that puzzle
 * @param {Puzzle} [next] the next unsolved puzzle
 */
export function companionBriefing(name, frames, { script, shown }, next) {
  const step = frames.find((frame) => frame.step.is_defence)?.address;
  const defence = fragmentOf({ companion: name, script, shown, step });
  return make(
    "div",
    "links",
    "In this scene, the protocol's assumption holds.",
    step && link("primary", defence, `Go to step ${step}, where the attack fails`),
    link("", fragmentOf({ puzzle: name, script, shown }), "Back to the puzzle"),
    nextLink("", next),
  );
}

/**
 * @param {string} className
 * @param {Puzzle} [next]
 */
function nextLink(className, next) {
  if (!next) return link(className, "#", "All puzzles");
  return link(className, fragmentOf({ puzzle: next.name }), `Next puzzle: ${next.title}`);
}

// Keeps the page's whole state in the URL fragment, so that a game can be reloaded, bookmarked and shared:
//
//   #puzzle=NAME&script=MOVES   #script=SCRIPT   #scene=NAME&step=3   #companion=NAME&script=MOVES&step=3
//
// `shown=1` marks moves that began as the author's solution.

/** @import { Frame } from "../show/frames.js" */
/** @typedef {Partial<Record<"puzzle" | "scene" | "companion" | "script" | "shown" | "step", string>>} PageAddress */

/** @returns {PageAddress} */
export const currentAddress = () => Object.fromEntries(new URLSearchParams(location.hash.slice(1)));

/** @param {PageAddress} address */
export const fragmentOf = (address) => `#${new URLSearchParams(Object.entries(address).filter(([, value]) => value))}`;

/**
 * Splits a script as the server does, so that line numbers agree.
 * @param {string} script
 */
export const linesOf = (script) => (script.trim() ? script.trimEnd().split(/\r\n|\r|\n/) : []);

/**
 * True if a line does nothing to the members.
 * @param {string} line
 */
export const isCommentary = (line) => /^\s*($|#|(title|say|defence|shows|expect)\b)/i.test(line);

/**
 * True if the moves of one script are the first moves of the other.
 * @param {string[]} lines
 * @param {string[]} otherLines
 */
export function isShortenedOrExtended(lines, otherLines) {
  const [moves, otherMoves] = [lines, otherLines].map((script) => script.filter((line) => !isCommentary(line)));
  return moves.slice(0, otherMoves.length).every((move, index) => move.trim() === otherMoves[index].trim());
}

/**
 * Returns the lines that lead to a frame. The frame must not belong to a puzzle's setup.
 * @param {string[]} lines
 * @param {Frame} frame
 * @param {number} setupSteps the number of steps that come from a puzzle's setup, and not from `lines`
 */
export function linesUpTo(lines, { act, step }, setupSteps) {
  const stepsOfLine = act.steps.slice(setupSteps).filter(({ line }) => line === step.line);
  const stepsTaken = stepsOfLine.indexOf(step) + 1;
  const kept = lines.slice(0, step.line);
  // Only `run` takes several steps, and each of them is a plain `deliver`.
  if (stepsTaken < stepsOfLine.length) {
    const comment = /#.*/.exec(lines[step.line - 1]) ?? [];
    kept.splice(-1, 1, ...comment, ...Array(stepsTaken).fill("deliver"));
  }
  return kept;
}

/**
 * Returns the start of a game that continues a scene: the moves and comments that lead to a frame, without the
 * scene's narration, expectations and earlier acts.
 * @param {string[]} lines
 * @param {Frame} frame
 */
export function sceneLinesUpTo(lines, frame) {
  const linesOfAct = linesUpTo(lines, frame, 0).slice(frame.act.steps[0].line - 1);
  return linesOfAct.filter((line) => !isCommentary(line) || line.trimStart().startsWith("#"));
}

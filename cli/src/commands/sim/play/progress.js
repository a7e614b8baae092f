// Remembers in the browser which puzzles the student has solved, and in the tab which hints are revealed.

/** @import { Puzzle } from "./api.js" */

/**
 * Includes the title, because teachers reuse a file name for different puzzles.
 * @param {Puzzle} puzzle
 */
const storageKey = ({ name, title }) => `solved ${name} ${title}`;

/** @param {Puzzle} puzzle */
export function isSolved(puzzle) {
  try {
    return localStorage.getItem(storageKey(puzzle)) !== null;
  } catch {
    return false;
  }
}

/** @param {Puzzle} puzzle */
export function rememberSolved(puzzle) {
  try {
    localStorage.setItem(storageKey(puzzle), "true");
  } catch {
    // The game also works in a browser that blocks storage.
  }
}

/** @param {Puzzle} puzzle */
const hintsKey = ({ name, title }) => `hints ${name} ${title}`;

/**
 * Returns the number of revealed hints. The URL does not hold it, because a shared link would give the hints away.
 * @param {Puzzle} puzzle
 */
export function revealedHints(puzzle) {
  try {
    return Number(sessionStorage.getItem(hintsKey(puzzle)));
  } catch {
    return 0;
  }
}

/**
 * @param {Puzzle} puzzle
 * @param {number} count
 */
export function rememberHints(puzzle, count) {
  try {
    sessionStorage.setItem(hintsKey(puzzle), String(count));
  } catch {
    // The hints then stay revealed until the page is reloaded.
  }
}

/**
 * Returns the first unsolved puzzle after `current`, and continues with the first puzzle after the last.
 * @param {Puzzle[]} puzzles
 * @param {Puzzle} [current]
 */
export function nextPuzzle(puzzles, current) {
  const start = current ? puzzles.indexOf(current) + 1 : 0;
  const candidates = [...puzzles.slice(start), ...puzzles.slice(0, start)];
  return candidates.find((puzzle) => puzzle !== current && !isSolved(puzzle));
}

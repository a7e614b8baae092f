// Remembers in the browser which puzzles the student has solved.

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

// Calls the playground's server. The types mirror those in consensus/sim/src/scene/position.rs and in catalogue.rs.

/** @import { MemberState, Story } from "../show/frames.js" */
/**
 * @typedef {{subject: string, name: string, title: string, task: string, hints: string[], lesson: string,
 *   solution: string | null, companion: string | null}} Puzzle
 * @typedef {{subject: string, name: string, title: string, script: string}} Scene
 * @typedef {{puzzles: Puzzle[], scenes: Scene[], protocols: string[]}} Catalogue
 * @typedef {{line: string, verb: string, member: number | null, sender: number | null, label: string}} OfferedMove
 * @typedef {{from: number, to: number, text: string, is_delayed: boolean}} WaitingMessage
 * @typedef {{solved: boolean, disagreement: boolean, goals: {text: string, met: boolean}[],
 *   budget: {verb: string, limit: number, used: number}[]}} Verdict
 * @typedef {{payment: string, miner: number, confirmations: number}} ReversedPayment
 * @typedef {{story: Story, setup_steps: number, states: MemberState[], waiting: WaitingMessage[],
 *   moves: OfferedMove[], next_round: string | null, verdict: Verdict, reversed_payments: ReversedPayment[],
 *   refusal: {line: number, reason: string} | null}} GamePosition
 */

/** @returns {Promise<Catalogue>} */
export const fetchCatalogue = () => request("catalogue", {});

/**
 * @param {string} script a whole scene, or the moves in a puzzle
 * @param {Puzzle} [puzzle]
 * @returns {Promise<GamePosition>}
 */
export function fetchPosition(script, puzzle) {
  return request(puzzle ? `position/${puzzle.name}` : "position", { method: "POST", body: script });
}

/**
 * @param {string} path
 * @param {RequestInit} options
 */
async function request(path, options) {
  const response = await fetch(path, options).catch(() => {
    throw new Error("The server does not respond. Run `synod sim play` again, and reload this page to keep your moves.");
  });
  if (!response.ok) throw new Error(`The server rejected the request: ${await response.text()}.`);
  return response.json();
}

// Builds the playground's first page: each subject's scenes and puzzles, and the protocols for free play.

import { link, make } from "../show/dom.js";
import { fragmentOf } from "./address.js";
import { isSolved, nextPuzzle } from "./progress.js";

/** @import { Catalogue, Puzzle } from "./api.js" */

/** @param {Catalogue} catalogue */
export function contents({ puzzles, scenes, protocols }) {
  const introduction = make(
    "p",
    "",
    "You play the network and the traitors, against the consensus code that real nodes run. ",
    recommendation(puzzles),
  );
  const sections = [...new Set([...puzzles, ...scenes].map(({ subject }) => subject))].map((subject) => {
    const sceneLinks = scenes
      .filter((scene) => scene.subject === subject)
      .map(({ name, title }) => Object.assign(link("", fragmentOf({ scene: name }), name), { title }));
    const cards = puzzles.filter((puzzle) => puzzle.subject === subject).map(puzzleCard);
    const watch = sceneLinks.length > 0 && make("div", "links", "Scenes to watch:", sceneLinks);
    return make("section", "", make("h2", "", subject), watch, make("ul", "", cards));
  });
  const games = protocols.map((name) => link("", fragmentOf({ script: `protocol ${name}` }), name));
  const freePlay = make("section", "", make("h2", "", "Free play"), make("div", "links", "No goal, no budget:", games));
  return [introduction, ...sections, freePlay];
}

/** @param {Puzzle[]} puzzles */
function recommendation(puzzles) {
  const solvedCount = puzzles.filter(isSolved).length;
  if (solvedCount === 0) {
    return ["A good first puzzle is ", link("", fragmentOf({ puzzle: "lying-leader" }), "Paxos: the leader lies"), "."];
  }
  const next = nextPuzzle(puzzles);
  if (!next) return [`You have solved all ${puzzles.length} puzzles.`];
  const nextLink = link("", fragmentOf({ puzzle: next.name }), next.title);
  return [`You have solved ${solvedCount} of ${puzzles.length} puzzles. Continue with `, nextLink, "."];
}

/** @param {Puzzle} puzzle */
function puzzleCard(puzzle) {
  const title = link("", fragmentOf({ puzzle: puzzle.name }), puzzle.title);
  const mark = isSolved(puzzle) && make("b", "solved", "✓ Solved");
  return make("li", "", mark, title, make("p", "", puzzle.task));
}

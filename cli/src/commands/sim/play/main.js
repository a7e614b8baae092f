// Runs the playground. A move appends a line to the script in the URL, and the page then shows what the server
// computes from that script.

import { byId, fill, make } from "../show/dom.js";
import { Player, isShortcut } from "../show/player.js";
import {
  currentAddress,
  fragmentOf,
  isCommentary,
  isShortenedOrExtended,
  linesOf,
  linesUpTo,
  sceneLinesUpTo,
} from "./address.js";
import { fetchCatalogue, fetchPosition } from "./api.js";
import { companionBriefing, freePlayBriefing, puzzleBriefing } from "./briefing.js";
import { pressEnded, watchClicks } from "./clicks.js";
import { contents } from "./contents.js";
import { editorLines, mergeScript, replaceScript, setPlayedLines } from "./editor.js";
import { moveButtons, showMoves } from "./inboxes.js";
import { nextPuzzle, rememberHints, rememberSolved, revealedHints } from "./progress.js";

/** @import { Frame } from "../show/frames.js" */
/** @import { PageAddress } from "./address.js" */
/** @import { GamePosition, Puzzle } from "./api.js" */
/**
 * @typedef {object} OpenScript A game, or a scene to watch.
 * @property {PageAddress} address
 * @property {Puzzle} [puzzle]
 * @property {string[]} lines the lines that were played, without a rejected line and those after it
 * @property {GamePosition} position
 */

const player = new Player(onFrame);
const catalogue = fetchCatalogue();

/** @type {OpenScript | undefined} */
let current;
let hintsShown = 0;
/** Counts the requests, so that a slow response cannot replace a newer one. */
let latestRequest = 0;
/** @type {(() => void)[]} The repeated actions that wait for the move that is under way. */
let queuedActions = [];

const isBusy = () => byId("board").ariaBusy === "true";

/**
 * Shows whatever the URL names.
 * @param {(script: string) => void} [updateEditor] omitted if the Script box is the source of the script
 */
async function load(updateEditor) {
  const request = ++latestRequest;
  const address = currentAddress();
  byId("board").ariaBusy = "true";
  try {
    const { script, puzzle } = await resolve(address);
    const { puzzles } = await catalogue;
    const position = script === undefined ? undefined : await fetchPosition(script, puzzle);
    await pressEnded();
    if (request !== latestRequest) return;
    const refusal = position?.refusal;
    const warning = position?.story.warnings?.[0];
    if (refusal) showProblem(`Line ${refusal.line} of the script cannot be played: ${refusal.reason}.`);
    else showProblem(warning ? `An expectation tests nothing, in ${warning}` : "");
    updateEditor?.(script ?? "");
    if (position?.story.acts.length) {
      const lines = linesOf(script ?? "").slice(0, refusal ? refusal.line - 1 : Infinity);
      showScript({ address, puzzle, lines, position }, puzzles);
    } else if (!position || !current || current.puzzle || !player.isGame) {
      // Only free play stays open after a rejected `protocol` line, so that the line can be corrected.
      await showContents();
    }
    setPlayedLines(current?.lines ?? []);
  } catch (error) {
    if (request !== latestRequest) return;
    queuedActions = [];
    showProblem(error instanceof Error ? error.message : String(error));
  }
  byId("board").ariaBusy = "false";
  while (queuedActions.length > 0 && !isBusy()) queuedActions.shift()?.();
}

function navigate() {
  queuedActions = [];
  // The browser's Back and Forward buttons move within a game, as Undo does.
  const { puzzle, script } = currentAddress();
  const isSameGame = current && player.isGame && (current.puzzle ? puzzle === current.puzzle.name : !puzzle && script);
  load(isSameGame ? (text) => mergeScript(text, true) : replaceScript);
}

/**
 * Runs an action now, or after the move that is under way.
 * @param {() => void} action
 */
function whenIdle(action) {
  if (isBusy()) queuedActions.push(action);
  else action();
}

/**
 * Returns the script that an address names, and its puzzle if it has one. The first page has no script.
 * @param {PageAddress} address
 * @returns {Promise<{script?: string, puzzle?: Puzzle}>}
 */
async function resolve(address) {
  const { puzzles, scenes } = await catalogue;
  const wanted = address.scene ?? address.companion ?? address.puzzle;
  if (!wanted) return { script: address.script };
  const puzzle = puzzles.find(({ name }) => name === wanted);
  const scene = scenes.find(({ name }) => name === wanted);
  if (address.scene && scene) return { script: scene.script };
  if (address.companion && puzzle?.companion) return { script: puzzle.companion };
  if (address.puzzle && puzzle) return { script: address.script ?? "", puzzle };
  await showContents();
  throw new Error(`This playground has no "${wanted}". To open a file, run \`synod sim play FILE\`.`);
}

/** @param {string} text */
function showProblem(text) {
  byId("problem").textContent = text;
  byId("problem").hidden = !text;
  player.layOut();
}

/** @param {string} title */
function showPage(title) {
  document.title = byId("title").textContent = title;
  byId("list").hidden = Boolean(current);
  for (const id of ["home", "board", "controls"]) byId(id).hidden = !current;
  player.load(current?.position.story);
}

async function showContents() {
  fill(byId("list"), contents(await catalogue));
  current = undefined;
  showPage("Synod playground");
}

/**
 * @param {OpenScript} opened
 * @param {Puzzle[]} puzzles
 */
function showScript(opened, puzzles) {
  const { address, puzzle, lines, position } = opened;
  const isOtherPuzzle = puzzle !== current?.puzzle;
  const isNewWin = position.verdict.solved && !current?.position.verdict.solved;
  if (isOtherPuzzle) hintsShown = puzzle ? revealedHints(puzzle) : 0;
  if (puzzle && position.verdict.solved && !address.shown) rememberSolved(puzzle);
  const next = nextPuzzle(puzzles, puzzle ?? puzzles.find(({ name }) => name === address.companion));
  current = opened;
  showPage(position.story.title);
  player.isGame = !address.scene && !address.companion;
  document.body.classList.toggle("game", player.isGame);
  byId("panel").hidden = !player.isGame;
  if (player.isGame) {
    const { verdict } = position;
    fill(byId("briefing"), puzzle ? puzzleBriefing(puzzle, verdict, address, next) : freePlayBriefing(position));
    const isAtStart = lines.length <= openingLength(opened) && !position.refusal;
    byId("undo").ariaDisabled = byId("reset").ariaDisabled = String(isAtStart);
    showHints();
    player.show(Infinity);
  } else {
    fill(byId("briefing"), address.companion && companionBriefing(address.companion, player.frames, address, next));
    player.showAddress(address.step ?? "");
  }
  if (isOtherPuzzle || isNewWin) byId("board").scrollTop = 0;
  if (isNewWin) byId("briefing").querySelector("a")?.focus({ preventScroll: true });
}

/** @param {Frame} frame */
function onFrame(frame) {
  if (!current) return;
  byId("continue").hidden = (player.isGame && player.isAtEnd) || isAtSetupStep();
  if (!player.isGame) {
    history.replaceState(null, "", fragmentOf({ ...current.address, step: frame.address }));
  } else if (player.isAtEnd) {
    showMoves(current.position);
  } else if (isAtSetupStep()) {
    fill(byId("moves"), make("p", "", 'This step belongs to the setup. Go to the last step, or choose "Start again".'));
  } else {
    fill(byId("moves"), make("p", "", 'This is an earlier step. Go to the last step, or choose "Continue from here".'));
  }
}

/** True if the player shows a step of a game that comes before the student's first move. */
function isAtSetupStep() {
  if (!current || !player.isGame) return false;
  return player.index < (current.puzzle ? current.position.setup_steps : 1);
}

/**
 * Returns the number of lines that cannot be undone: in free play, those up to the `protocol` line.
 * @param {OpenScript} opened
 */
function openingLength({ puzzle, position }) {
  return puzzle ? 0 : position.story.acts[0].steps[0].line;
}

/**
 * Plays a changed copy of the current script. Nothing happens while a move is under way, because the buttons then
 * still belong to the previous position.
 * @param {(opened: OpenScript) => string[]} change
 * @param {object} [options]
 * @param {boolean} [options.isAuthorsSolution] by default, the same as for the current script
 * @param {boolean} [options.isFromEditor]
 */
function changeScript(change, { isAuthorsSolution = Boolean(current?.address.shown), isFromEditor = false } = {}) {
  if (!current || isBusy()) return;
  const script = change(current).join("\n");
  // A shown solution stays marked while any of its moves remain, so that undoing and repeating one solves nothing.
  const isShown = isAuthorsSolution && script !== "";
  const fragment = fragmentOf({ puzzle: current.puzzle?.name, script, shown: isShown ? "1" : undefined });
  if (fragment !== location.hash) history.pushState(null, "", fragment);
  load(isFromEditor ? undefined : mergeScript);
}

/** Plays the editor's text. A student who replaces the shown solution with other moves is their author. */
function applyEditor() {
  if (!current) return;
  const lines = editorLines();
  const isAuthorsSolution = Boolean(current.address.shown) && isShortenedOrExtended(lines, current.lines);
  changeScript(() => lines, { isAuthorsSolution, isFromEditor: true });
}

function continueFromFrame() {
  if (isAtSetupStep()) return;
  const frame = player.frames[player.index];
  changeScript(({ lines, position }) =>
    player.isGame ? linesUpTo(lines, frame, position.setup_steps) : sceneLinesUpTo(lines, frame),
  );
}

function undo() {
  changeScript((opened) => {
    const lastMove = opened.lines.map(isCommentary).lastIndexOf(false);
    // A rejected line is already missing from `lines`.
    const kept = opened.position.refusal ? opened.lines.length : lastMove;
    return opened.lines.slice(0, Math.max(kept, openingLength(opened)));
  });
}

function showHints() {
  const hints = current?.puzzle?.hints ?? [];
  fill(byId("hints"), hints.slice(0, hintsShown).map((hint) => make("li", "", hint)));
  byId("hint").hidden = hints.length === 0;
  byId("hint").ariaDisabled = String(hintsShown >= hints.length);
  byId("hint").textContent = `Hint (${Math.max(0, hints.length - hintsShown)} left)`;
  byId("solution").hidden = hintsShown < hints.length || !current?.puzzle?.solution;
}

function revealHint() {
  hintsShown += 1;
  if (current?.puzzle) rememberHints(current.puzzle, hintsShown);
  showHints();
  byId("hints").scrollIntoView({ block: "nearest" });
}

/** @param {number} offset */
function moveFocus(offset) {
  const buttons = moveButtons();
  const index = buttons.findIndex((button) => button === document.activeElement);
  buttons.at(index < 0 ? 0 : (index + offset) % buttons.length)?.focus();
}

/** @param {string | undefined} line */
function playMove(line) {
  if (line && player.isGame && player.isAtEnd) changeScript(({ lines }) => [...lines, line]);
}

/** @param {string | undefined} line */
function playIfOffered(line) {
  playMove(current?.position.moves.find((move) => move.line === line)?.line);
}

byId("moves").onclick = ({ target }) => {
  if (!(target instanceof HTMLElement)) return;
  const { line } = target.dataset;
  // "Run next operation" means the same in the next position, unless its process has ended.
  if (target.matches(".step")) whenIdle(() => playIfOffered(line));
  else playMove(line);
};
byId("chips").onclick = ({ target }) => {
  if (target instanceof HTMLElement) playIfOffered(`deliver ${target.title}`);
};
byId("undo").onclick = () => whenIdle(undo);
byId("hint").onclick = revealHint;
byId("reset").onclick = () => changeScript((opened) => opened.lines.slice(0, openingLength(opened)));
byId("solution").onclick = () =>
  changeScript(({ puzzle }) => linesOf(puzzle?.solution ?? ""), { isAuthorsSolution: true });
byId("apply").onclick = applyEditor;
byId("continue").onclick = continueFromFrame;

/** @type {Record<string, (() => void) | undefined>} */
const GAME_KEYS = {
  u: () => whenIdle(undo),
  h: revealHint,
  arrowdown: () => moveFocus(1),
  arrowup: () => moveFocus(-1),
};

addEventListener("keydown", (event) => {
  const action = GAME_KEYS[event.key.toLowerCase()];
  if (!current || !player.isGame || !action || !isShortcut(event)) return;
  event.preventDefault();
  // A key that is held down must not keep undoing moves after its release.
  if (!(event.repeat && isBusy())) action();
});
addEventListener("hashchange", navigate);
watchClicks();
navigate();

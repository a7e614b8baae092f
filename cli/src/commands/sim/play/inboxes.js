// Builds a button for every possible move, grouped into one inbox per member. A button's `data-line` is the script
// line that plays its move.

import { byId, fill, make } from "../show/dom.js";
import { decisionLabels } from "../show/picture.js";
import { marked, summarise, valueIn } from "../show/values.js";

/** @import { GamePosition, OfferedMove, WaitingMessage } from "./api.js" */

/** The moves that free play folds away, because each member has dozens of them. */
const FOLDED_VERBS = ["repeat", "wipe", "cut", "traitor", "lie"];
/** The traitors' messages that are folded away, so that their proposals and votes stand out. */
const FOLDED_MESSAGES = /^(VIEW-CHANGE|NEW-VIEW|NEW-BALLOT|PROMISE|COMPLAINT)|(signed|echoed) by/;
/** With more waiting messages than this, the moves that delay, drop or alter a message are folded away. */
const CROWDED_WAITING = 12;
/** @type {Record<string, string | undefined>} The tooltips of the moves whose labels do not explain them. */
const EXPLANATIONS = {
  delay: 'Makes "Deliver everything" skip this message. You can still click the message later.',
  repeat: "The member sends its unanswered messages again. If it has none, its timeout may start an election.",
  run: "Delivers all messages that are not delayed, and the responses to them.",
  timeout: "Time passes for this member until it sends something new.",
  wipe: "The member restarts with an empty disk. Heartbeats may then tell it the current leader.",
};

/**
 * Replaces the buttons. The keyboard focus stays on the same move if that is still possible, and otherwise near it.
 * @param {GamePosition} position
 */
export function showMoves(position) {
  const container = byId("moves");
  const focused = moveButtons().find((button) => button === document.activeElement);
  const isKeyboardFocus = focused?.matches(":focus-visible");
  const focusedInbox = focused?.closest(".inbox")?.id;
  const unfolded = Array.from(container.querySelectorAll("details[open]"), ({ id }) => id);
  const networkMoves = position.moves.filter(({ member }) => member === null);
  fill(
    container,
    make("div", "row", make("span", "instruction", instruction(position)), networkMoves.map((move) => moveButton(move))),
    position.states.map((_, member) => inbox(position, member)),
  );
  for (const id of unfolded) document.getElementById(id)?.setAttribute("open", "");
  markPlayedMessages(position);
  if (!focused) return;
  const buttons = moveButtons();
  const sameMove = buttons.find((button) => button.dataset.line === focused.dataset.line);
  const sameInbox = buttons.filter((button) => button.closest(".inbox")?.id === focusedInbox);
  // A repeated Enter should deliver the next message, and should never undo the move that it has just played.
  const nextMessage = [...sameInbox, ...buttons].find((button) => button.matches(".deliver"));
  const next = sameMove ?? nextMessage ?? sameInbox.at(0) ?? buttons.at(0) ?? container;
  next.focus({ preventScroll: !isKeyboardFocus });
}

/**
 * Ticks the traitors' messages that have been sent before.
 * @param {GamePosition} position
 */
function markPlayedMessages({ story }) {
  const events = story.acts[story.acts.length - 1].steps.flatMap((step) => step.events);
  const played = new Set(events.map(({ kind, text, member, peer }) => `${kind} ${text} from ${member} to ${peer}`));
  for (const button of byId("moves").querySelectorAll("button")) {
    button.classList.toggle("played", button.matches(".send") && played.has(button.dataset.line ?? ""));
  }
}

/** Returns the buttons of all moves that are not folded away. */
export function moveButtons() {
  return Array.from(byId("moves").querySelectorAll("button")).filter((button) => !button.closest("details:not([open])"));
}

/** @param {GamePosition} position */
function instruction({ moves, waiting, next_round, verdict }) {
  if (verdict.solved) return 'Solved. To hand in your moves, copy them from "Script" below.';
  if (moves.length === 0) return "No move is left. You can undo, or start again.";
  if (next_round) return next_round;
  if (moves.some(({ verb }) => verb === "send")) return "Click a message to send it to that member.";
  return waiting.length > 0 ? "Click a message to deliver it, or leave it waiting." : "Click a move below.";
}

/**
 * @param {OfferedMove} move
 * @param {string} text
 */
function moveButton(move, text = move.label) {
  const button = make("button", move.verb, text);
  button.dataset.line = move.line;
  // In a lock-step protocol, `delay` has no waiting message, and its label explains the move.
  const isLateMessage = move.verb === "delay" && move.sender === null;
  const explanation = isLateMessage ? undefined : EXPLANATIONS[move.verb];
  button.title = explanation ? `${explanation}\nScript: ${move.line}` : move.line;
  return button;
}

/**
 * @param {GamePosition} position
 * @param {number} member
 */
function inbox({ story, states, waiting, moves: allMoves, verdict }, member) {
  const moves = allMoves.filter((move) => move.member === member);
  if (moves.length === 0) return null;
  const { cast, protocol } = story.acts[story.acts.length - 1];
  const { role, facts, decided } = states[member];
  const actions = moves.filter(({ sender }) => sender === null);
  const isCrowded = verdict.goals.length === 0 && actions.length > 4;
  const folded = isCrowded ? actions.filter(({ verb }) => FOLDED_VERBS.includes(verb)) : [];
  const heading = make("h2", "", cast[member], role && make("span", "quiet", ` · ${role}`));
  const tip = valueIn(decided?.at(-1) ?? "") ?? "genesis";
  const actionButtons = actions
    .filter((move) => !folded.includes(move))
    .map((move) => moveButton(move, move.label.replace("its tip", `${tip} (its tip)`)));
  const votes = moves.filter(({ label }) => !FOLDED_MESSAGES.test(label));
  const proofs = moves.filter(({ label }) => FOLDED_MESSAGES.test(label));
  const section = make(
    "section",
    "inbox",
    make("div", "row", heading, actionButtons),
    waitingNote(facts),
    decided?.length ? make("p", "", decisionLabels(decided, protocol)) : null,
    waitingRows(waiting, member, moves),
    cast.flatMap((_, traitor) => traitorRow(traitor, votes)),
    fold(`proofs-${member}`, "Proofs and leader changes", cast.flatMap((_, traitor) => traitorRow(traitor, proofs))),
    fold(`more-${member}`, "More moves", folded.map((move) => moveButton(move))),
  );
  section.id = `inbox-${member}`;
  section.ariaLabel = `Inbox of ${cast[member]}`;
  return section;
}

/** @param {[string, string][]} facts */
function waitingNote(facts) {
  const cause = facts.find(([subject]) => subject === "waits for")?.[1];
  return cause ? make("p", "quiet", `Waits for ${cause}`) : null;
}

/**
 * @param {string} id
 * @param {string} title
 * @param {HTMLElement[]} content
 */
function fold(id, title, content) {
  if (content.length === 0) return null;
  return Object.assign(make("details", "", make("summary", "", title), make("div", "row", content)), { id });
}

/**
 * Lists the messages that wait for a member. Equal messages share a button, and their own moves are folded away.
 * @param {WaitingMessage[]} waiting
 * @param {number} member
 * @param {OfferedMove[]} moves the member's moves
 */
function waitingRows(waiting, member, moves) {
  const rows = [];
  const singles = [];
  for (const group of equalMessages(waiting, member)) {
    const ownRows = group.map((message) => messageRow(message, moves));
    if (group.length > 1 || waiting.length > CROWDED_WAITING) {
      rows.push(make("div", "row group", groupButton(group)));
      singles.push(...ownRows);
    } else {
      rows.push(...ownRows);
    }
  }
  return [...rows, fold(`singles-${member}`, "Single messages, and other moves for them", singles)];
}

/**
 * Groups the messages that wait for a member and differ only in their senders.
 * @param {WaitingMessage[]} waiting
 * @param {number} member
 */
function equalMessages(waiting, member) {
  /** @type {Map<string, WaitingMessage[]>} */
  const groups = new Map();
  for (const message of waiting.filter(({ to }) => to === member)) {
    const key = `${message.is_delayed} ${message.text}`;
    groups.set(key, [...(groups.get(key) ?? []), message]);
  }
  return [...groups.values()];
}

/**
 * Returns a button that delivers one of the equal messages from each of their senders.
 * @param {WaitingMessage[]} group
 */
function groupButton(group) {
  const { to, text, is_delayed } = group[0];
  const senders = [...new Set(group.map(({ from }) => String(from)))].sort();
  const label = `${text} from ${new Intl.ListFormat("en-GB").format(senders)}`;
  const move = { line: `deliver ${label} to ${to}`, verb: "deliver", member: to, sender: null, label };
  return marked(moveButton(move, is_delayed ? `${label} (delayed)` : label), summarise(text).value);
}

/**
 * @param {WaitingMessage} message
 * @param {OfferedMove[]} moves the moves of the message's receiver
 */
function messageRow({ from, text, is_delayed }, moves) {
  const own = moves.filter(({ verb, sender, label }) => verb !== "send" && sender === from && label === text);
  const buttons = own.map((move) => {
    if (move.verb !== "deliver") return Object.assign(moveButton(move, move.verb), { ariaLabel: move.line });
    return marked(moveButton(move, `${text} from ${from}${is_delayed ? " (delayed)" : ""}`), summarise(text).value);
  });
  return make("div", "row", buttons);
}

/**
 * @param {number} traitor
 * @param {OfferedMove[]} moves the moves of the receiver
 */
function traitorRow(traitor, moves) {
  const own = moves.filter(({ verb, sender }) => sender === traitor && (verb === "send" || verb === "lie"));
  if (own.length === 0) return [];
  // Traitors act only in slot 1, so their buttons need not name the slot.
  const buttons = own.map((move) => {
    const text = move.label.replace(/(,| for) slot 1/, "");
    return marked(moveButton(move, text), valueIn(text));
  });
  const caption = own[0].verb === "send" ? `Send as traitor ${traitor}:` : `Next round, send as traitor ${traitor}:`;
  return [make("div", "row traitor-messages", make("span", "quiet", caption), buttons)];
}

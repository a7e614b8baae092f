// Draws a frame's messages as labelled arrows between the members. A delivered message has a solid arrow, and a
// waiting message has a dashed arrow on a separate curve, so that a label cannot be read as the other's.

import { arrow, beside, curve } from "./curves.js";
import { byId, fill, make } from "./dom.js";
import { marked, summarise } from "./values.js";

/** @import { Circle, Curve, Point } from "./curves.js" */
/** @import { DrawnMessage } from "./frames.js" */
/**
 * @typedef {Point & {width: number, height: number}} Box A centre and a size, relative to the stage.
 * @typedef {{share: number, shift: number}} LabelSpot A fraction of an arrow's length, and a vertical offset.
 */

/** Where labels prefer to be, as fractions of their arrow's length. */
const WAITING_SHARE = 0.36;
const DELIVERED_SHARE = 0.7;
/** The distance that an arrow keeps from the members that it does not connect. */
const CLEARANCE_PIXELS = 6;
const MOVE_MS = matchMedia("(prefers-reduced-motion: reduce)").matches ? 0 : 650;
/** The number of messages beyond which the picture would be unreadable, and slow to lay out. */
const DRAWN_LIMIT = 120;

/**
 * The current position of each message's label, from which its next animation starts.
 * @type {Map<number | undefined, LabelSpot>}
 */
let labelSpots = new Map();

/** @param {DrawnMessage} message */
const isDelivered = (message) => message.outcome === "receive";

/**
 * @param {DrawnMessage[]} all
 * @param {boolean} isAnimated
 */
export function showMessages(all, isAnimated) {
  // Delivered messages come first, so that their labels get the best spots.
  const delivered = all.filter(isDelivered);
  const messages = [...delivered, ...all.filter((one) => !isDelivered(one))].slice(0, DRAWN_LIMIT);
  const chips = messages.map(chipOf);
  fill(byId("chips"), chips);
  byId("stage").style.setProperty("--labels", String(chips.length));
  const stage = byId("stage").getBoundingClientRect();
  const dots = boxesOf(".dot", stage).map((dot) => ({ ...dot, radius: dot.width / 2 + 2 }));
  const sizes = boxesOf(".chip", stage);
  const cards = boxesOf(".card", stage);
  const taken = boxesOf(".dot", stage);
  const responseDelayMs = delivered.some(({ isNew }) => !isNew) ? MOVE_MS : 0;
  const previousSpots = labelSpots;
  const wires = [];
  labelSpots = new Map();
  for (const [index, message] of messages.entries()) {
    const point = routeOf(message, dots, cards, stage);
    const { value } = summarise(message.text);
    wires.unshift(...arrow(point, message.outcome).map((path) => marked(path, value)));
    // Keep the label between the members' cards, even where its arrow runs close to them.
    const edge = cards[0].width + sizes[index].width / 2 + 2;
    /** @type {Curve} */
    const track = (share) => ({ ...point(share), x: Math.max(edge, Math.min(stage.width - edge, point(share).x)) });
    const end = freeSpot(track, isDelivered(message) ? DELIVERED_SHARE : WAITING_SHARE, sizes[index], taken, stage);
    taken.push(end);
    labelSpots.set(message.id, end);
    const start = (!message.isNew && previousSpots.get(message.id)) || { share: 0, shift: 0 };
    const way = wayBetween(track, start, end);
    Object.assign(chips[index].style, way.at(-1));
    if (!isAnimated) continue;
    if (message.isNew) way[0].opacity = 0;
    chips[index].animate(way, { duration: MOVE_MS, delay: message.isNew ? responseDelayMs : 0, fill: "backwards" });
  }
  fill(byId("wires"), wires);
}

/** @param {DrawnMessage} message */
function chipOf({ text, outcome, from, to }) {
  const { name, value } = summarise(text);
  // A crowded label may lie beside its arrow, so a waiting message names its receiver.
  const receiver = (outcome === "send" || outcome === "delay") && ` →${to}`;
  const chip = marked(make("div", `chip ${outcome}`, name, value && ` ${value}`, receiver), value);
  chip.title = `${text} from ${from} to ${to}`;
  return chip;
}

/**
 * Returns a message's curve. It bends towards the middle of the stage until it passes all other members.
 * @param {DrawnMessage} message
 * @param {Circle[]} dots
 * @param {Box[]} cards
 * @param {DOMRect} stage
 */
function routeOf(message, dots, cards, stage) {
  const from = dots[message.from];
  const to = dots[message.to];
  const preferred = beside(from, to, stage.width / (isDelivered(message) ? 36 : 11));
  const inward = stage.width / 2 - (from.x + to.x) / 2;
  if (Math.abs(from.x - to.x) < 1) {
    // Within a column, all curves bend inwards, each direction by a different amount.
    const share = (from.y < to.y ? 0.3 : 0.55) + (isDelivered(message) ? 0 : 0.5);
    preferred.x = from.x + inward * share;
  }
  const otherDots = dots.filter((dot) => dot !== from && dot !== to);
  const middle = { x: stage.width / 2 + inward, y: (from.y + to.y) / 2 };
  const routes = Array.from({ length: 11 }, (_, tenth) => {
    const x = preferred.x + ((middle.x - preferred.x) * tenth) / 10;
    const y = preferred.y + ((middle.y - preferred.y) * tenth) / 10;
    return curve(from, to, { x, y });
  });
  return routes.find((route) => isClear(route, otherDots, cards)) ?? routes[routes.length - 1];
}

/**
 * True if a curve touches none of the dots and cards.
 * @param {Curve} route
 * @param {Circle[]} dots
 * @param {Box[]} cards
 */
function isClear(route, dots, cards) {
  const points = Array.from({ length: 39 }, (_, index) => route((index + 1) / 40));
  return points.every(
    ({ x, y }) =>
      dots.every((dot) => Math.hypot(dot.x - x, dot.y - y) > dot.radius + CLEARANCE_PIXELS) &&
      cards.every((card) => !overlap(card, { x, y, width: 0, height: 0 })),
  );
}

/**
 * Returns the keyframes that move a label along its arrow.
 * @param {Curve} track
 * @param {LabelSpot} start
 * @param {LabelSpot} end
 */
function wayBetween(track, start, end) {
  return Array.from({ length: 11 }, (_, tenth) => {
    const { x, y } = track(start.share + ((end.share - start.share) * tenth) / 10);
    const shift = start.shift + ((end.shift - start.shift) * tenth) / 10;
    return { left: `${x}px`, top: `${y + shift}px`, opacity: 1 };
  });
}

/**
 * @param {string} selector
 * @param {DOMRect} stage
 * @returns {Box[]}
 */
function boxesOf(selector, stage) {
  return Array.from(byId("stage").querySelectorAll(selector), (element) => {
    const { x, y, width, height } = element.getBoundingClientRect();
    return { x: x + width / 2 - stage.x, y: y + height / 2 - stage.y, width, height };
  });
}

/** @type {(one: Box, other: Box) => boolean} */
const overlap = (one, other) =>
  Math.abs(one.x - other.x) < (one.width + other.width) / 2 + 1 &&
  Math.abs(one.y - other.y) < (one.height + other.height) / 2 + 1;

/**
 * Finds a free position for a label: on its arrow near `wanted` if possible, and otherwise above or below it.
 * @param {Curve} point
 * @param {number} wanted
 * @param {Box} size
 * @param {Box[]} taken
 * @param {DOMRect} stage
 */
function freeSpot(point, wanted, { width, height }, taken, stage) {
  const shares = Array.from({ length: 41 }, (_, index) => 0.1 + index / 50);
  shares.sort((one, other) => Math.abs(one - wanted) - Math.abs(other - wanted));
  /** @type {(share: number, shift: number) => Box & LabelSpot} */
  const spot = (share, shift) => ({ share, shift, x: point(share).x, y: point(share).y + shift, width, height });
  /** @param {Box} box */
  const isFree = (box) =>
    box.y > height / 2 && box.y < stage.height - height / 2 && !taken.some((other) => overlap(box, other));
  for (let shift = 0; shift < stage.height; shift += height / 2) {
    const free = shares.flatMap((share) => [spot(share, shift), spot(share, -shift)]).find(isFree);
    if (free) return free;
  }
  return spot(wanted, 0);
}

// Computes and draws curved arrows.

import { draw } from "./dom.js";

/**
 * @typedef {{x: number, y: number}} Point
 * @typedef {Point & {radius: number}} Circle
 * @typedef {(share: number) => Point} Curve Maps 0..1 to the points from the curve's start to its end.
 */

/**
 * Returns a quadratic curve between the edges of two circles.
 * @param {Circle} from
 * @param {Circle} to
 * @param {Point} bend
 * @returns {Curve}
 */
export function curve(from, to, bend) {
  const [first, last] = [from, to].map((circle) => {
    const share = circle.radius / Math.hypot(bend.x - circle.x, bend.y - circle.y);
    return { x: circle.x + (bend.x - circle.x) * share, y: circle.y + (bend.y - circle.y) * share };
  });
  /** @type {(t: number, axis: "x" | "y") => number} */
  const along = (t, axis) => (1 - t) ** 2 * first[axis] + 2 * t * (1 - t) * bend[axis] + t ** 2 * last[axis];
  return (t) => ({ x: along(t, "x"), y: along(t, "y") });
}

/**
 * Returns a point to the right of a line's midpoint, so that arrows in opposite directions do not overlap.
 * @param {Point} from
 * @param {Point} to
 * @param {number} distance
 */
export function beside(from, to, distance) {
  const share = distance / Math.hypot(to.x - from.x, to.y - from.y);
  return { x: (from.x + to.x) / 2 - (to.y - from.y) * share, y: (from.y + to.y) / 2 + (to.x - from.x) * share };
}

/**
 * @param {Curve} point
 * @param {string} className
 */
export function arrow(point, className) {
  const [start, middle, near, end] = [0, 0.5, 0.95, 1].map(point);
  const bend = `${2 * middle.x - (start.x + end.x) / 2} ${2 * middle.y - (start.y + end.y) / 2}`;
  const angle = (Math.atan2(end.y - near.y, end.x - near.x) * 180) / Math.PI;
  const line = draw("path", { class: className, d: `M${start.x} ${start.y}Q${bend} ${end.x} ${end.y}` });
  const transform = `translate(${end.x} ${end.y}) rotate(${angle})`;
  return [line, draw("path", { class: `tip ${className}`, d: "M0 0l-11 -5v10z", transform })];
}

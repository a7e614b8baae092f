// Draws a frame's members, and its block tree or dependency graph.

import { arrow, beside, curve } from "./curves.js";
import { byId, draw, fill, make } from "./dom.js";
import { marked, valueIn } from "./values.js";

/** @import { Frame, Vertex } from "./frames.js" */

/** @param {Frame} frame */
export function showMembers(frame) {
  const { cast } = frame.act;
  const members = cast.map((_, index) => memberCard(frame, index));
  const onLeft = cast.at(-1) === "memory" ? cast.length - 1 : Math.floor(cast.length / 2);
  fill(byId("left"), members.slice(0, onLeft));
  fill(byId("right"), members.slice(onLeft));
  fill(byId("graph"), graphOf(frame));
}

/**
 * Returns a member's decisions, or a miner's chain, as coloured labels.
 * @param {string[]} decided
 * @param {string} protocol
 */
export function decisionLabels(decided, protocol) {
  const labels = decided.flatMap((text) => [" ", marked(make("b", "value", text), valueIn(text))]);
  return [protocol === "pow" ? "chain:" : "decided:", ...labels];
}

/**
 * @param {Frame} frame
 * @param {number} index
 */
function memberCard({ act, step, before }, index) {
  const { role, facts, decided } = step.states[index];
  const old = before?.states[index];
  const name = act.cast[index];
  const lines = facts.map(([subject, value]) => {
    const isNew = old && !old.facts.some((known) => known[0] === subject && known[1] === value);
    return make("div", isNew ? "new" : "", make("span", "", `${subject}: `), value);
  });
  if (decided?.length) {
    const isNew = String(old?.decided) !== String(decided);
    lines.push(make("div", isNew ? "decided new" : "decided", decisionLabels(decided, act.protocol)));
  }
  const card = make("div", "card", make("b", "", name), role && make("span", "", ` · ${role}`), lines);
  return make("div", `member ${role}`, card, make("div", "dot", name.match(/\d+$/)?.[0] ?? "M"));
}

/**
 * Draws the block tree from left to right, or the EPaxos dependency graph with one column per member.
 * @param {Frame} frame
 */
function graphOf({ act, step: { graph: vertices = [] } }) {
  if (vertices.length === 0) return [];
  const isTree = act.protocol === "pow";
  /** @param {Vertex} vertex */
  const centre = ({ column, row }) =>
    isTree ? { x: 50 + 124 * column, y: 18 + 56 * row } : { x: 50 + 124 * row, y: 64 * column - 26 };
  const edges = vertices.flatMap((one) =>
    vertices
      .filter(({ id }) => id !== one.id && one.after.includes(id))
      .flatMap((other) => {
        const [from, to] = [one, other].map((vertex) => ({ ...centre(vertex), radius: 47 }));
        if (from.x === to.x) from.radius = to.radius = 18;
        return arrow(curve(from, to, beside(from, to, isTree ? 0 : 34)), "");
      }),
  );
  const boxes = vertices.flatMap((one) => {
    const { x, y } = centre(one);
    return [
      draw("rect", { class: one.is_firm ? "firm" : "", x: x - 45, y: y - 15, width: 90, height: 30, rx: 8 }),
      draw("text", { x, y: y + 5 }, isTree ? one.label : `${one.id}: ${one.label}`),
      one.work !== undefined && draw("text", { class: "work", x, y: y + 30 }, `work ${one.work}`),
    ];
  });
  const width = Math.max(...vertices.map((one) => centre(one).x)) + 50;
  const height = Math.max(...vertices.map((one) => centre(one).y)) + 36;
  const drawing = draw("svg", { viewBox: `0 0 ${width} ${height}` }, boxes, edges);
  drawing.style.width = `${width / 14}rem`;
  const caption = isTree
    ? "Each block points to its parent, and shows its branch's total work. Dashed blocks are on no miner's chain."
    : "Each instance points to its dependencies. Dashed ones are not committed yet.";
  return [drawing, make("figcaption", "", caption)];
}

// Draws the committee as an assembly with one seat per member. Voting members that are online are filled, unreachable
// members are dashed, and the leader has a ring.
//
// The drawing ignores who signed the latest block. A certificate holds only a quorum of signatures, so a healthy
// member is often missing from it.

import { QUORUM_WARNINGS } from "./chain.js";
import { draw } from "./dom.js";
import { counted } from "./format.js";
import { plain } from "./text.js";

const WIDTH = 200;
const OUTER = 84;
const BASE = 100;

/** The seats' positions from left to right, and their radius. */
function places(count) {
  const rows = count <= 11 ? 1 : count <= 26 ? 2 : count <= 45 ? 3 : 4;
  const radii = Array.from({ length: rows }, (_, row) => OUTER - row * (rows > 2 ? 17 : 22));
  const length = radii.reduce((sum, radius) => sum + radius, 0);
  const seats = [];
  radii.forEach((radius, row) => {
    const left = count - seats.length;
    const here = row === rows - 1 ? left : Math.round((count * radius) / length);
    for (let at = 0; at < here; at += 1) {
      const angle = Math.PI * (here === 1 ? 0.5 : 0.04 + (0.92 * at) / (here - 1));
      seats.push({ angle, x: WIDTH / 2 - radius * Math.cos(angle), y: BASE - radius * Math.sin(angle) });
    }
  });
  seats.sort((one, other) => one.angle - other.angle);
  return { seats, size: rows === 1 ? Math.min(12, 92 / count) : rows === 2 ? 7 : 5.5 };
}

/**
 * A member's state: `online`, `lagging` (connected, but behind the chain), `stalled`, `idle` (running without a vote)
 * or `away`. A node outside the committee need not be connected to every member, so it also counts the connections
 * that the members report. If it reaches no member, they are `unseen`.
 */
export function memberState(member, members) {
  if (member.votes === false) return "idle";
  if (member.stalled) return "stalled";
  if (member.lagging) return "lagging";
  if (member.connected) return "online";
  if (!members.some((other) => other.connected)) return "unseen";
  const isFollower = !members.some((other) => other.this_node);
  const isReported = members.some((other) => other.connected && other.connected_to?.includes(member.index));
  return isFollower && isReported ? "online" : "away";
}

export const STATE_LABELS = {
  online: "online",
  lagging: "lagging",
  stalled: "stalled",
  idle: "not voting",
  away: "not connected",
  unseen: "not visible",
};

/** Whether this node knows that a member in this state has a problem. */
export const isImpaired = (state) => state !== "online" && state !== "unseen";

/** Draws the committee. `leader` is the index of the leading member. */
export function assembly({ members, quorum }, { concerns = [] }, leader) {
  const { seats, size } = places(members.length);
  const isStuck = concerns.some(({ code }) => QUORUM_WARNINGS.includes(code));
  const states = members.map((member) => memberState(member, members));
  const drawn = members.map((member, at) => {
    const { x, y } = seats[at];
    const state = states[at];
    return draw(
      "g",
      { class: `seat ${state}` },
      draw(
        "title",
        null,
        `${plain(member.name, 40)}: ${STATE_LABELS[state]}${member.index === leader ? ", leader" : ""}`,
      ),
      member.index === leader && draw("circle", { class: "ring", cx: x, cy: y, r: size + 3.5 }),
      draw("circle", { cx: x, cy: y, r: size }),
      size > 8 && draw("text", { x, y: y + 3.5 }, member.index),
    );
  });
  // A lost quorum is diagnosed without regard to lagging, so the count must then agree with the node's notice.
  const isCounted = (state) => state === "online" || (isStuck && state === "lagging");
  const count = states.includes("unseen") ? "?" : states.filter(isCounted).length;
  const summary = `${count} of ${members.length}`;
  const label = `${isStuck ? "can vote" : "online"}, ${quorum} needed`;
  return draw(
    "svg",
    {
      viewBox: `0 0 ${WIDTH} 116`,
      role: "img",
      class: isStuck ? "assembly stuck" : "assembly",
      "aria-label": `${counted(members.length, "member")}; ${summary} ${label}`,
    },
    seats.length > 2 && seats.length < 12 && bench(seats),
    drawn,
    draw("text", { class: "summary", x: WIDTH / 2, y: BASE - 12 }, summary),
    draw("text", { class: "label", x: WIDTH / 2, y: BASE + 4 }, label),
  );
}

/** The arc that joins the seats of a small committee. */
function bench(seats) {
  const [first, last] = [seats[0], seats.at(-1)];
  return draw("path", {
    class: "bench",
    d: `M${first.x} ${first.y}A${OUTER} ${OUTER} 0 0 1 ${last.x} ${last.y}`,
  });
}

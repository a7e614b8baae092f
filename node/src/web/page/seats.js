// The committee as an assembly: a seat for each member. The leader has a ring, and those that signed the
// latest block are filled. A member that is not connected is dashed, whatever it signed before.

import { draw } from "./dom.js";
import { counted, grouped } from "./format.js";
import { plain } from "./text.js";

const WIDTH = 200;
const OUTER = 84;
const BASE = 100;

/** Where each seat is, from left to right: `[x, y]`, and the seats' radius. */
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

/** The drawing of this committee and its latest votes. */
export function assembly({ members, quorum }, { concerns = [] }, leader, votes) {
  const { seats, size } = places(members.length);
  // Without a quorum, the votes for an old block would look like a committee that works.
  const isStuck = concerns.some(({ code }) => ["no_quorum", "quorum_lost"].includes(code));
  const signers = new Set(isStuck ? [] : votes?.signers);
  const drawn = members.map((member, at) => {
    const { x, y } = seats[at];
    const state = !member.connected ? "away" : signers.has(member.index) ? "signed" : "here";
    return draw(
      "g",
      { class: `seat ${state}` },
      draw("title", null, `${plain(member.name, 40)}: ${describe(member, leader, signers)}`),
      member.index === leader && draw("circle", { class: "ring", cx: x, cy: y, r: size + 3.5 }),
      draw("circle", { cx: x, cy: y, r: size }),
      size > 8 && draw("text", { x, y: y + 3.5 }, member.index),
    );
  });
  const voting = members.filter((member) => member.connected && member.votes !== false).length;
  const [summary, label] = isStuck
    ? [`${voting} of ${members.length}`, `can vote, ${quorum} needed`]
    : votes
      ? [`${signers.size} of ${members.length}`, `signed block ${grouped(votes.height)}`]
      : [`${members.length}`, "members"];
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

/** The line on which few seats stand. */
function bench(seats) {
  const [first, last] = [seats[0], seats.at(-1)];
  return draw("path", {
    class: "bench",
    d: `M${first.x} ${first.y}A${OUTER} ${OUTER} 0 0 1 ${last.x} ${last.y}`,
  });
}

function describe(member, leader, signers) {
  const parts = [
    member.index === leader && "leads",
    signers.has(member.index) && "signed the latest block",
    !member.connected && "not connected",
  ];
  return parts.filter(Boolean).join(", ") || "connected";
}

// Plays stories step by step. The picture depends only on the step, and the address names it: #paxos/3.

const byId = (id) => document.getElementById(id);
const stories = JSON.parse(byId("stories").textContent);
/** Where on its way a message waits, and where one ends that left and arrived in the same step. */
const [WAITING, ARRIVED] = [0.36, 0.7];
const MOVE_MS = matchMedia("(prefers-reduced-motion: reduce)").matches ? 0 : 650;

let story, frames, at, timer;

/** Strings become text nodes, so a story's text is never markup. */
function make(name, className, ...children) {
  const element = Object.assign(document.createElement(name), { className });
  element.append(...children.flat().filter(Boolean));
  return element;
}

function draw(name, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children.flat());
  return element;
}

/** Every step, with the messages that move or wait in it. */
function framesOf({ acts }) {
  return acts.flatMap((act) => {
    let waiting = [];
    return act.steps.map((step, index) => {
      const messages = new Map(waiting.map((one) => [one.id, { ...one, isNew: false }]));
      for (const { kind, member, peer, text, message: id } of step.events) {
        const route = { id, text, from: member, to: peer, isNew: true };
        if (kind === "send") messages.set(id, { ...route, fate: kind });
        else if (kind === "operate") messages.set(kind, { ...route, fate: "receive" });
        else if (messages.has(id)) messages.get(id).fate = kind;
        else if (kind === "receive") messages.set(id, { ...route, from: peer, to: member, fate: kind });
      }
      waiting = [...messages.values()].filter(({ fate }) => fate === "send" || fate === "delay");
      return { act, step, before: act.steps[index - 1], messages: [...messages.values()] };
    });
  });
}

function member({ act, step, before }, index) {
  const [{ role, facts, decided }, old] = [step.states[index], before?.states[index]];
  const name = act.cast[index];
  const fact = ([subject, value]) => {
    const isNew = old && !old.facts.some((known) => known[0] === subject && known[1] === value);
    return make("div", isNew ? "new" : "", make("span", "", `${subject}: `), value);
  };
  const chain =
    decided?.length > 0 &&
    make(
      "div",
      String(old?.decided) === String(decided) ? "decided" : "decided new",
      `${act.protocol === "pow" ? "chain" : "decided"}: ${decided.join(", ")}`,
    );
  const card = make("div", "card", make("b", "", name), role && make("span", "", ` · ${role}`), facts.map(fact), chain);
  return make("div", `member ${role}`, card, make("div", "dot", name.match(/\d+$/)?.[0] ?? "M"));
}

function words({ act, step }) {
  const paragraph = ({ head, lines }) => [
    make("p", "head", head),
    make("ul", "", lines.map((line) => make("li", line.startsWith("because") ? "why" : "", line))),
  ];
  const isLast = at === frames.length - 1;
  const start = `${act.protocol}: ${act.cast.join(", ")}. Go on with Next or the arrow keys. Space plays and pauses.`;
  return [
    step.note && make("p", "note", step.note),
    step === act.steps[0] && make("p", "quiet", start),
    step.told.flatMap(paragraph),
    step === act.steps.at(-1) && make("p", "note", make("b", "", "Result: "), act.result),
    isLast && story.unmet.map((unmet) => make("p", "unmet", unmet)),
    isLast && story.unmet.length === 0 && story.shows && make("p", "note", story.shows),
  ];
}

/** The points of a curve from one circle's edge to another's. */
function curve(from, to, bend) {
  const towards = (circle) => {
    const share = circle.radius / Math.hypot(bend.x - circle.x, bend.y - circle.y);
    return { x: circle.x + (bend.x - circle.x) * share, y: circle.y + (bend.y - circle.y) * share };
  };
  const [first, last] = [towards(from), towards(to)];
  const along = (t, axis) => (1 - t) ** 2 * first[axis] + 2 * t * (1 - t) * bend[axis] + t ** 2 * last[axis];
  return (t) => ({ x: along(t, "x"), y: along(t, "y") });
}

/** A point beside the middle, on the right of the direction. So the two directions do not share a line. */
function beside(from, to, distance) {
  const share = distance / Math.hypot(to.x - from.x, to.y - from.y);
  return { x: (from.x + to.x) / 2 - (to.y - from.y) * share, y: (from.y + to.y) / 2 + (to.x - from.x) * share };
}

function arrow(point, className, hasTip) {
  const [start, middle, near, end] = [0, 0.5, 0.95, 1].map(point);
  const bend = ["x", "y"].map((axis) => 2 * middle[axis] - (start[axis] + end[axis]) / 2);
  const angle = (Math.atan2(end.y - near.y, end.x - near.x) * 180) / Math.PI;
  const line = draw("path", { class: className, d: `M${start.x} ${start.y}Q${bend} ${end.x} ${end.y}` });
  const transform = `translate(${end.x} ${end.y}) rotate(${angle})`;
  return hasTip ? [line, draw("path", { class: "tip", d: "M0 0l-11 -5v10z", transform })] : [line];
}

/** A message's name, and the payload or block that it is about. */
function short(text) {
  const [name, ...rest] = text.split("(");
  const about = rest.join().match(/\b([A-Z]{1,2}|no-op|attack|retreat|\d+[a-z])\b/);
  return about && name !== "CAS" ? `${name} ${about[0]}` : name;
}

function showMessages({ messages }, moves) {
  const stage = byId("stage").getBoundingClientRect();
  const dots = [...document.querySelectorAll(".dot")].map((dot) => {
    const { x, y, width } = dot.getBoundingClientRect();
    return { x: x + width / 2 - stage.x, y: y + width / 2 - stage.y, radius: width / 2 + 2 };
  });
  const [wires, chips, stacks] = [[], [], new Map()];
  const effectsWait = messages.some(({ isNew, fate }) => !isNew && fate === "receive");
  for (const { from, to, text, fate, isNew } of messages) {
    const [one, other] = [dots[from], dots[to]];
    const bend = beside(one, other, stage.width / 24);
    if (Math.abs(one.x - other.x) < 1) bend.x += (stage.width / 2 - one.x) * 0.55;
    const point = curve(one, other, bend);
    // Solid arrows lie on top of dashed ones.
    wires[fate === "receive" ? "push" : "unshift"](...arrow(point, fate, fate === "receive"));
    const isGone = fate === "receive" && !isNew;
    const stack = isGone ? 0 : (stacks.get(`${from} ${to}`) ?? 0);
    if (!isGone) stacks.set(`${from} ${to}`, stack + 1);
    const place = (t) => ({ left: `${point(t).x}px`, top: `calc(${point(t).y}px + ${stack * 1.1}rem)` });
    const [start, end] = [isNew ? 0 : WAITING, isGone ? 1 : fate === "receive" ? ARRIVED : WAITING];
    const chip = Object.assign(make("div", `chip ${isGone ? "gone" : fate}`, short(text)), { title: text });
    Object.assign(chip.style, place(end));
    chips.push(chip);
    if (!moves || start === end) continue;
    const way = Array.from({ length: 11 }, (_, tenth) => ({
      ...place(start + ((end - start) * tenth) / 10),
      opacity: isNew && tenth === 0 ? 0 : 1,
    }));
    chip.animate(way, { duration: MOVE_MS, delay: isNew && effectsWait ? MOVE_MS : 0, fill: "backwards" });
  }
  byId("wires").replaceChildren(...wires);
  byId("chips").replaceChildren(...chips);
}

/** The miners' tree grows to the right. EPaxos' instances stand in a column for each member. */
function graph({ act, step: { graph: vertices = [] } }) {
  if (vertices.length === 0) return [];
  const isTree = act.protocol === "pow";
  const place = ({ column, row }) =>
    isTree ? { x: 50 + 124 * column, y: 22 + 48 * row } : { x: 50 + 124 * row, y: 64 * column - 26 };
  const [width, height] = ["x", "y"].map((axis) => Math.max(...vertices.map((one) => place(one)[axis])));
  const edges = vertices.flatMap((one) =>
    vertices
      .filter(({ id }) => one.after.includes(id))
      .flatMap((other) => {
        const [from, to] = [one, other].map(place).map((it) => ({ ...it, radius: 47 }));
        if (from.x === to.x) from.radius = to.radius = 18;
        return arrow(curve(from, to, beside(from, to, isTree ? 0 : 34)), "", true);
      }),
  );
  const boxes = vertices.flatMap((one) => {
    const { x, y } = place(one);
    return [
      draw("rect", { class: one.is_firm ? "firm" : "", x: x - 45, y: y - 15, width: 90, height: 30, rx: 8 }),
      draw("text", { x, y: y + 5 }, isTree ? one.label : `${one.id}: ${one.label}`),
    ];
  });
  const [wide, high] = [width + 50, height + (isTree ? 20 : 36)];
  const caption = isTree
    ? "Each block points to its parent. Dashed blocks are on no miner's chain."
    : "Each instance points to its dependencies. Dashed ones are not committed yet.";
  return [
    draw("svg", { viewBox: `0 0 ${wide} ${high}`, style: `width: ${wide / 14}rem` }, boxes, edges),
    make("figcaption", "", caption),
  ];
}

function show(index, moves = false) {
  at = Math.max(0, Math.min(frames.length - 1, index));
  const frame = frames[at];
  const members = frame.act.cast.map((_, position) => member(frame, position));
  const onLeft = frame.act.cast.at(-1) === "memory" ? members.length - 1 : Math.floor(members.length / 2);
  byId("left").replaceChildren(...members.slice(0, onLeft));
  byId("right").replaceChildren(...members.slice(onLeft));
  byId("graph").replaceChildren(...graph(frame));
  byId("words").replaceChildren(...words(frame).flat().filter(Boolean));
  byId("words").scrollTop = 0;
  showMessages(frame, moves);
  byId("slider").value = at;
  byId("count").textContent = `${at} / ${frames.length - 1}`;
  byId("back").ariaDisabled = at === 0;
  byId("next").ariaDisabled = at === frames.length - 1;
  history.replaceState(null, "", `#${encodeURIComponent(story.name)}/${at}`);
}

function pause() {
  clearTimeout(timer);
  timer = null;
  byId("play").textContent = "Play";
}

/** A step stays for as long as its words take to skim. */
function play() {
  show(at === frames.length - 1 ? 0 : at + 1, true);
  if (at === frames.length - 1) return pause();
  byId("play").textContent = "Pause";
  timer = setTimeout(play, 1500 + Math.min(byId("words").textContent.length * 15, 5000));
}

function go(index) {
  pause();
  show(index, index === at + 1 && index < frames.length);
}

function open(address) {
  const [name, step] = address.split("/");
  story = stories.find((one) => encodeURIComponent(one.name) === name) ?? stories[0];
  frames = framesOf(story);
  document.title = byId("title").textContent = story.title;
  byId("scenes").value = story.name;
  byId("slider").max = frames.length - 1;
  pause();
  show(Number.parseInt(step) || 0);
}

const toggle = () => (timer ? pause() : play());
const KEYS = {
  ArrowLeft: () => go(at - 1),
  ArrowRight: () => go(at + 1),
  PageUp: () => go(at - 1),
  PageDown: () => go(at + 1),
  Home: () => go(0),
  End: () => go(frames.length - 1),
  " ": toggle,
};

addEventListener("keydown", (event) => {
  const isTaken = event.target.matches("select") || (event.key === " " && event.target.matches("button"));
  if (!KEYS[event.key] || isTaken || event.altKey || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  KEYS[event.key]();
});
byId("back").onclick = KEYS.ArrowLeft;
byId("next").onclick = KEYS.ArrowRight;
byId("play").onclick = toggle;
// After a click, the keys belong to the player again.
document.querySelector("footer").onclick = (event) => event.detail > 0 && event.target.blur();
byId("slider").oninput = (event) => go(Number(event.target.value));
byId("theme").onclick = () => {
  const { style } = document.documentElement;
  const isDark = style.colorScheme ? style.colorScheme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  style.colorScheme = isDark ? "light" : "dark";
};
byId("scenes").append(...stories.map(({ name }) => new Option(name, name)));
byId("scenes").hidden = stories.length === 1;
byId("scenes").onchange = (event) => open(encodeURIComponent(event.target.value));
addEventListener("hashchange", () => open(location.hash.slice(1)));
addEventListener("resize", () => showMessages(frames[at], false));
open(location.hash.slice(1));

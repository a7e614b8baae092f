// Plays stories (recorded scenes or simulator runs) step by step. The picture depends only on the current step,
// which the URL fragment identifies, as in #paxos/3.

const byId = (id) => document.getElementById(id);
const stories = JSON.parse(byId("stories").textContent);
/**
 * Label positions as fractions of the arrow's length: for a message in flight, and for a message that is sent and
 * delivered in the same step.
 */
const [WAITING, ARRIVED] = [0.36, 0.7];
const MOVE_MS = matchMedia("(prefers-reduced-motion: reduce)").matches ? 0 : 650;

/**
 * The symbol and hue of each proposed value. The symbols, and alternating light and dark labels, distinguish the
 * values without relying on colour.
 */
const LOOKS = [["●", 220], ["▲", 38], ["■", 160], ["◆", 325], ["★", 275], ["▼", 185], ["✚", 15], ["◐", 80]];

let story, frames, values, at, timer;
/** The current position of each message's label, from which its next animation starts. */
let spots = new Map();

/** Creates an HTML element. Strings become text nodes, so a story's text is never parsed as markup. */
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

/**
 * Returns one frame per step, with the messages that move or are in flight during that step. As in the CLI's
 * output, only steps with narration get their own number.
 */
function framesOf({ acts }) {
  let [number, silent] = [0, -1];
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
      [number, silent] = step.told.length > 0 ? [number + 1, 0] : [number, silent + 1];
      const address = silent > 0 ? `${number}.${silent}` : `${number}`;
      return { act, step, number, address, before: act.steps[index - 1], messages: [...messages.values()] };
    });
  });
}

/** Returns the name of the payload, order or block that a text mentions. */
const valueIn = (text) => text.match(/\b([A-Z]{1,2}|no-op|attack|retreat|\d+[a-z])\b/)?.[0];

/** Returns a message's name and value. A CAS mentions two values, so neither is returned. */
function short(text) {
  const [name, ...rest] = text.split("(");
  return { name, value: name === "CAS" ? undefined : valueIn(rest.join()) };
}

/** Returns the distinct values in a story, with short names such as A and B first. */
function valuesOf(frames) {
  const all = frames.flatMap(({ messages, step }) => [
    ...messages.map(({ text }) => short(text).value),
    ...step.states.flatMap(({ decided }) => decided ?? []).map(valueIn),
  ]);
  return [...new Set(all.filter(Boolean))].sort().sort((one, other) => one.length - other.length);
}

/** Applies a value's symbol and colour to an element. */
function marked(element, value) {
  const index = values.indexOf(value);
  if (index < 0) return element;
  const [sign, hue] = LOOKS[index % LOOKS.length];
  Object.assign(element.dataset, { sign, shade: index % 2 ? "light" : "dark" });
  element.style.setProperty("--hue", hue);
  return element;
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
      `${act.protocol === "pow" ? "chain" : "decided"}:`,
      decided.flatMap((text) => [" ", marked(make("b", "value", text), valueIn(text))]),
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
  const start = `${act.protocol}: ${act.cast.join(", ")}. Use Next or the arrow keys to continue. Space plays and pauses.`;
  return [
    step.note && make("p", "note", step.note),
    step === act.steps[0] && make("p", "quiet", start),
    step.told.flatMap(paragraph),
    step === act.steps.at(-1) && make("p", "note", make("b", "", "Result: "), act.result),
    isLast && story.unmet.map((unmet) => make("p", "unmet", unmet)),
    isLast && story.unmet.length === 0 && story.shows && make("p", "note", story.shows),
  ];
}

/** Returns a function that maps 0..1 to the points of a quadratic curve between the edges of two circles. */
function curve(from, to, bend) {
  const towards = (circle) => {
    const share = circle.radius / Math.hypot(bend.x - circle.x, bend.y - circle.y);
    return { x: circle.x + (bend.x - circle.x) * share, y: circle.y + (bend.y - circle.y) * share };
  };
  const [first, last] = [towards(from), towards(to)];
  const along = (t, axis) => (1 - t) ** 2 * first[axis] + 2 * t * (1 - t) * bend[axis] + t ** 2 * last[axis];
  return (t) => ({ x: along(t, "x"), y: along(t, "y") });
}

/** Returns a point to the right of a line's midpoint, so that arrows in opposite directions do not overlap. */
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

/** Returns an element's centre and size, relative to the stage. */
function boxOf(element, stage) {
  const { x, y, width, height } = element.getBoundingClientRect();
  return { x: x + width / 2 - stage.x, y: y + height / 2 - stage.y, width, height };
}

const overlap = (one, other) =>
  Math.abs(one.x - other.x) < (one.width + other.width) / 2 + 1 &&
  Math.abs(one.y - other.y) < (one.height + other.height) / 2 + 1;

/** Finds a free position for a label: on its arrow near `wanted` if possible, and otherwise above or below it. */
function freeSpot(point, wanted, { width, height }, taken, stage) {
  const shares = Array.from({ length: 41 }, (_, index) => 0.1 + index / 50);
  shares.sort((one, other) => Math.abs(one - wanted) - Math.abs(other - wanted));
  const spot = (share, shift) => ({ share, shift, x: point(share).x, y: point(share).y + shift, width, height });
  const isFree = (it) => it.y > height / 2 && it.y < stage.height - height / 2 && !taken.some((box) => overlap(it, box));
  for (let shift = 0; shift < stage.height; shift += height / 2) {
    const free = shares.flatMap((share) => [spot(share, shift), spot(share, -shift)]).find(isFree);
    if (free) return free;
  }
  return spot(wanted, 0);
}

function showMessages({ messages }, moves) {
  const chips = messages.map(({ text, fate, isNew }) => {
    const { name, value } = short(text);
    const chip = make("div", `chip ${fate === "receive" && !isNew ? "gone" : fate}`, name, value && ` ${value}`);
    return Object.assign(marked(chip, value), { title: text });
  });
  byId("chips").replaceChildren(...chips);
  byId("stage").style.setProperty("--labels", chips.filter((chip) => !chip.matches(".gone")).length);
  const stage = byId("stage").getBoundingClientRect();
  const boxes = (selector) => [...document.querySelectorAll(selector)].map((one) => boxOf(one, stage));
  const dots = boxes(".dot").map((dot) => ({ ...dot, radius: dot.width / 2 + 2 }));
  const [wires, sizes, cards, taken, before] = [[], boxes(".chip"), boxes(".card"), boxes(".dot"), spots];
  const effectsWait = chips.some((chip) => chip.matches(".gone"));
  spots = new Map();
  for (const [index, { id, from, to, text, fate, isNew }] of messages.entries()) {
    const [one, other, chip, arrives] = [dots[from], dots[to], chips[index], fate === "receive"];
    const bend = beside(one, other, stage.width / 24);
    if (Math.abs(one.x - other.x) < 1) bend.x += (stage.width / 2 - one.x) * 0.55;
    const point = curve(one, other, bend);
    // Solid arrows lie on top of dashed ones.
    wires[arrives ? "push" : "unshift"](...arrow(point, fate, arrives).map((it) => marked(it, short(text).value)));
    const isGone = chip.matches(".gone");
    // Keep the label between the members' cards, even where its arrow runs close to them.
    const edge = cards[0].width + sizes[index].width / 2 + 2;
    const track = (share) => ({ ...point(share), x: Math.max(edge, Math.min(stage.width - edge, point(share).x)) });
    const end = isGone ? { share: 1, shift: 0 } : freeSpot(track, arrives ? ARRIVED : WAITING, sizes[index], taken, stage);
    if (!isGone) taken.push(end);
    spots.set(id, end);
    const start = (!isNew && before.get(id)) || { share: 0, shift: 0 };
    const place = (part) => {
      const [share, shift] = ["share", "shift"].map((key) => start[key] + (end[key] - start[key]) * part);
      return { left: `${track(share).x}px`, top: `${track(share).y + shift}px` };
    };
    Object.assign(chip.style, place(1));
    if (!moves) continue;
    const way = Array.from({ length: 11 }, (_, tenth) => ({ ...place(tenth / 10), opacity: isNew && tenth === 0 ? 0 : 1 }));
    chip.animate(way, { duration: MOVE_MS, delay: isNew && effectsWait ? MOVE_MS : 0, fill: "backwards" });
  }
  byId("wires").replaceChildren(...wires);
}

/** Draws the block tree from left to right, or the EPaxos dependency graph with one column per member. */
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
  const number = frame.address.includes(".") ? `after ${frame.number}` : frame.number;
  byId("slider").ariaValueText = byId("count").textContent = `${number} / ${frames.at(-1).number}`;
  byId("back").ariaDisabled = at === 0;
  byId("next").ariaDisabled = at === frames.length - 1;
  history.replaceState(null, "", `#${encodeURIComponent(story.name)}/${frame.address}`);
}

function pause() {
  clearTimeout(timer);
  timer = null;
  byId("play").textContent = "Play";
}

/** Plays the story automatically, showing each step long enough to skim its text. */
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

/** Builds the table of contents, with one section of scenes per topic. */
function contents() {
  const entry = ({ name, title, shows }) => {
    const link = Object.assign(make("a", "", title), { href: `#${encodeURIComponent(name)}` });
    return make("li", "", link, " ", make("code", "quiet", name), make("p", "", shows));
  };
  return [...Map.groupBy(stories, ({ subject }) => subject)].map(([subject, scenes]) =>
    make("section", "", make("h2", "", subject), make("ul", "", scenes.map(entry))),
  );
}

/**
 * Opens the scene and step in a URL fragment. An unknown scene opens the table of contents, unless the page has
 * only one story.
 */
function open(address) {
  const [name, step] = address.split("/");
  pause();
  story = stories.length === 1 ? stories[0] : stories.find((one) => encodeURIComponent(one.name) === name);
  document.title = byId("title").textContent = story?.title ?? "Synod: a course in scenes";
  byId("scenes").value = story?.name ?? "";
  byId("list").hidden = Boolean(story);
  byId("home").hidden = !story || stories.length === 1;
  for (const part of document.querySelectorAll("main, footer")) part.hidden = !story;
  if (!story) return history.replaceState(null, "", "#contents");
  frames = framesOf(story);
  values = valuesOf(frames);
  byId("slider").max = frames.length - 1;
  const isPastEnd = Number.parseInt(step) > frames.at(-1).number;
  show(isPastEnd ? frames.length : frames.findIndex((frame) => frame.address === step));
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
  const isTaken = event.key === " " && event.target.matches("button, select");
  if (!story || !KEYS[event.key] || isTaken || event.altKey || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  KEYS[event.key]();
});
byId("back").onclick = KEYS.ArrowLeft;
byId("next").onclick = KEYS.ArrowRight;
byId("play").onclick = toggle;
// Remove the focus after a mouse click, so that the keyboard shortcuts keep working.
document.querySelector("footer").onclick = (event) => event.detail > 0 && event.target.blur();
byId("slider").oninput = (event) => go(Number(event.target.value));
byId("theme").onclick = () => {
  const { style } = document.documentElement;
  const isDark = style.colorScheme ? style.colorScheme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  style.colorScheme = isDark ? "light" : "dark";
};
byId("list").append(...contents());
byId("scenes").append(new Option("Choose a scene", ""), ...stories.map(({ name }) => new Option(name, name)));
byId("scenes").hidden = stories.length === 1;
byId("scenes").onchange = ({ target }) => {
  target.blur();
  open(encodeURIComponent(target.value));
};
addEventListener("hashchange", () => open(location.hash.slice(1)));
addEventListener("resize", () => story && showMessages(frames[at], false));
open(location.hash.slice(1));

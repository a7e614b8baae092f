// Steps through a story with buttons, a slider and keys. The picture depends only on the current frame.

import { byId, fill, make } from "./dom.js";
import { framesOf } from "./frames.js";
import { showMessages } from "./messages.js";
import { showMembers } from "./picture.js";
import { assignLooks } from "./values.js";

/** @import { Frame, Story } from "./frames.js" */

/** With more messages than this, a game draws only those of the current step. The inboxes list the others. */
const CROWDED_MESSAGES = 12;

const slider = /** @type {HTMLInputElement} */ (byId("slider"));

export class Player {
  /** @type {Story | undefined} */
  story;
  /** @type {Frame[]} */
  frames = [];
  index = 0;
  /** True if the story is a game in progress, and therefore has no result yet. */
  isGame = false;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {(frame: Frame) => void} onFrame called with each frame, before its messages are laid out */
  constructor(onFrame) {
    this.onFrame = onFrame;
    byId("back").onclick = () => this.go(this.index - 1);
    byId("next").onclick = () => this.go(this.index + 1);
    byId("play").onclick = () => this.#toggle();
    byId("theme").onclick = switchTheme;
    slider.oninput = () => this.go(Number(slider.value));
    // Remove the focus after a mouse click, so that the keyboard shortcuts keep working.
    byId("controls").onclick = ({ detail, target }) => {
      if (detail > 0 && target instanceof HTMLElement) target.blur();
    };
    addEventListener("keydown", (event) => this.#onKey(event));
    addEventListener("resize", () => this.layOut());
  }

  /** Draws the arrows, whose positions depend on the picture's size. */
  layOut(isAnimated = false) {
    if (!this.story) return;
    let { messages } = this.frames[this.index];
    if (this.isGame && messages.length > CROWDED_MESSAGES) {
      messages = messages.filter(({ isNew, outcome }) => isNew || outcome === "receive" || outcome === "lose");
    }
    showMessages(messages, isAnimated);
  }

  /**
   * Replaces the story. The caller then chooses a frame with `show` or `showAddress`.
   * @param {Story | undefined} story
   */
  load(story) {
    this.#pause();
    this.story = story;
    this.frames = story ? framesOf(story) : [];
    assignLooks(this.frames);
    slider.max = String(this.frames.length - 1);
  }

  get isAtEnd() {
    return this.index === this.frames.length - 1;
  }

  get #lastNumber() {
    return this.frames[this.frames.length - 1].number;
  }

  /** @param {string} address a step's number, as the URL names it */
  showAddress(address) {
    const isPastEnd = Number.parseInt(address) > this.#lastNumber;
    this.show(isPastEnd ? Infinity : this.frames.findIndex((frame) => frame.address === address));
  }

  /** @param {number} index */
  show(index, isAnimated = false) {
    if (!this.story) return;
    this.index = Math.max(0, Math.min(this.frames.length - 1, index));
    const frame = this.frames[this.index];
    showMembers(frame);
    fill(byId("words"), narration(frame), !this.isGame && this.#commentary(this.story, frame));
    byId("words").scrollTop = 0;
    slider.value = String(this.index);
    const number = frame.address.includes(".") ? `after ${frame.number}` : frame.number;
    slider.ariaValueText = byId("count").textContent = `${number} / ${this.#lastNumber}`;
    byId("back").ariaDisabled = String(this.index === 0);
    byId("next").ariaDisabled = String(this.isAtEnd);
    this.onFrame(frame);
    this.layOut(isAnimated);
  }

  /** @param {number} index */
  go(index) {
    this.#pause();
    this.show(index, index === this.index + 1 && index < this.frames.length);
  }

  /**
   * Returns the paragraphs that open and close the acts of a finished story.
   * @param {Story} story
   * @param {Frame} frame
   */
  #commentary({ unmet, shows }, { act, step }) {
    const paragraphs = [];
    if (step === act.steps[0]) {
      const keys = "Use Next or the arrow keys to continue. Space plays and pauses.";
      paragraphs.push(make("p", "quiet", `${act.protocol}: ${act.cast.join(", ")}. ${keys}`));
    }
    if (step === act.steps.at(-1)) {
      paragraphs.push(make("p", "note", make("b", "", "Result: "), act.result));
      paragraphs.push(...(act.advice ?? []).map((advice) => make("p", "quiet", advice)));
    }
    if (this.isAtEnd) paragraphs.push(...unmet.map((text) => make("p", "unmet", text)));
    if (this.isAtEnd && unmet.length === 0 && shows) paragraphs.push(make("p", "note", shows));
    return paragraphs;
  }

  #pause() {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    byId("play").textContent = "Play";
  }

  /** Plays the story automatically, showing each step long enough to skim its text. */
  #play() {
    this.show(this.isAtEnd ? 0 : this.index + 1, true);
    if (this.isAtEnd) return this.#pause();
    byId("play").textContent = "Pause";
    this.#timer = setTimeout(() => this.#play(), 1500 + Math.min(byId("words").innerText.length * 15, 5000));
  }

  #toggle() {
    if (this.#timer) this.#pause();
    else this.#play();
  }

  /** @param {KeyboardEvent} event */
  #onKey(event) {
    /** @type {Record<string, (() => void) | undefined>} */
    const actions = {
      ArrowLeft: () => this.go(this.index - 1),
      ArrowRight: () => this.go(this.index + 1),
      PageUp: () => this.go(this.index - 1),
      PageDown: () => this.go(this.index + 1),
      Home: () => this.go(0),
      End: () => this.go(this.frames.length - 1),
      // A game has no Play button, so nothing would show that a replay is running.
      " ": this.isGame ? undefined : () => this.#toggle(),
    };
    const action = actions[event.key];
    if (!this.story || !action || !isShortcut(event)) return;
    event.preventDefault();
    action();
  }
}

/**
 * True if a key press is meant for the page, and not for the browser or the focused control.
 * @param {KeyboardEvent} event
 */
export function isShortcut({ key, target, altKey, ctrlKey, metaKey }) {
  const consumers = key === " " ? "textarea, button, select, summary" : "textarea";
  return !(altKey || ctrlKey || metaKey || (target instanceof Element && target.matches(consumers)));
}

/** @param {Frame} frame */
function narration({ act, step }) {
  const paragraphs = step.told.flatMap(({ head, lines }) => [
    make("p", "head", head),
    make("ul", "", lines.map((line) => make("li", line.startsWith("because") ? "why" : "", line))),
  ]);
  const background = (step.background ?? []).map(({ member, text, peer }) =>
    make("li", "", `In the background, ${act.cast[member]} gets ${text} from ${peer}`),
  );
  const reasons = new Set((step.background ?? []).flatMap(({ why }) => why ?? []));
  background.push(...Array.from(reasons, (why) => make("li", "why", `because ${why}`)));
  const note = step.is_defence
    ? make("p", "note defence", make("b", "", "The attack fails here. "), step.note)
    : step.note && make("p", "note", step.note);
  return [note, ...paragraphs, background.length > 0 && make("ul", "quiet", background)];
}

function switchTheme() {
  const { style } = document.documentElement;
  const isDark = style.colorScheme ? style.colorScheme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  style.colorScheme = isDark ? "light" : "dark";
}

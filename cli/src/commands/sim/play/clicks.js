// Makes a double click act once. Its first click changes the page, so the second would hit whichever button has moved
// under the pointer, such as "Restart" after "Crash". The buttons that students click quickly on purpose count every
// click.

/** The longest gap between the clicks of a double click. This is the default of most systems. */
const DOUBLE_CLICK_MS = 500;
/** How far a pointer or a finger may move during a double click. */
const DOUBLE_CLICK_PIXELS = 10;
/** The buttons that count every click, as long as the same button stays under the pointer. */
const REPEATABLE = "#undo, #hint, #moves .step";

/** @type {{event: MouseEvent, action: string} | undefined} */
let previous;
/** Resolves when the press of a repeatable button has ended. */
let press = Promise.resolve();

export function watchClicks() {
  addEventListener("click", onClick, { capture: true });
  addEventListener("pointerdown", onPointerDown);
}

/** Waits while a repeatable button is pressed. A browser drops the click if that button is replaced meanwhile. */
export const pressEnded = () => press;

/** @param {PointerEvent} event */
function onPointerDown({ target, button }) {
  if (button !== 0 || !(target instanceof Element) || !target.matches(REPEATABLE)) return;
  const listeners = new AbortController();
  for (const type of ["pointerup", "pointercancel", "contextmenu"]) {
    addEventListener(type, () => listeners.abort(), { signal: listeners.signal });
  }
  // The click follows the release, so the timer lets the click come first.
  press = new Promise((resolve) => (listeners.signal.onabort = () => setTimeout(resolve)));
}

/** @param {MouseEvent} event */
function onClick(event) {
  const control = event.target instanceof Element && event.target.closest("button, a, summary, .chip");
  const isFromKeyboard = event.detail === 0;
  if (isFromKeyboard || !(control instanceof HTMLElement)) return;
  // Students click these buttons quickly on purpose, and the buttons play no move.
  if (control.matches("#back, #next")) return;
  const action = control.dataset.line ?? (control.id || control.title || control.innerText);
  const isRepetition = action === previous?.action && control.matches(REPEATABLE);
  if (!isRepetition && isSecondClick(event, action)) {
    event.preventDefault();
    event.stopPropagation();
    // The gap before a third click counts from this click.
    if (previous) previous = { event, action: previous.action };
  } else {
    previous = { event, action };
  }
}

/**
 * @param {MouseEvent} event
 * @param {string} action what the clicked control does
 */
function isSecondClick(event, action) {
  if (event.detail === 2) return true;
  if (!previous || action === previous.action) return false;
  // A third click must not play another move either.
  if (event.detail > 2) return true;
  // Not every touch screen counts taps. Only a real pointer's click has a position to compare.
  if (!event.isTrusted) return false;
  const distance = Math.hypot(event.clientX - previous.event.clientX, event.clientY - previous.event.clientY);
  return event.timeStamp - previous.event.timeStamp < DOUBLE_CLICK_MS && distance < DOUBLE_CLICK_PIXELS;
}

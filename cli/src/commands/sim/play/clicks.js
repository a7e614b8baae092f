// Makes a double click act once. Its first click changes the page, so the second would hit whichever button has moved
// under the pointer, such as "Restart" after "Crash".

/** The longest gap between the clicks of a double click. This is the default of most systems. */
const DOUBLE_CLICK_MS = 500;
/** How far a pointer or a finger may move during a double click. */
const DOUBLE_CLICK_PIXELS = 10;

/** @type {{event: MouseEvent, action: string} | undefined} */
let previous;

export function ignoreDoubleClicks() {
  addEventListener("click", onClick, { capture: true });
}

/** @param {MouseEvent} event */
function onClick(event) {
  const control = event.target instanceof Element && event.target.closest("button, a, summary, .chip");
  const isFromKeyboard = event.detail === 0;
  if (isFromKeyboard || !(control instanceof HTMLElement)) return;
  // Students click these buttons quickly on purpose, and the buttons play no move.
  if (control.matches("#back, #next")) return;
  const action = control.dataset.line ?? (control.id || control.title || control.innerText);
  if (isSecondClick(event, action)) {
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
  // Not every touch screen counts taps, and a third click must not play another move either. Only a real pointer's
  // click has a position to compare.
  if (!event.isTrusted || !previous || action === previous.action) return false;
  const distance = Math.hypot(event.clientX - previous.event.clientX, event.clientY - previous.event.clientY);
  return event.timeStamp - previous.event.timeStamp < DOUBLE_CLICK_MS && distance < DOUBLE_CLICK_PIXELS;
}

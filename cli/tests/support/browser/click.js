// Runs in the page. Clicks the first visible element of `selector` that contains `text`, as a mouse would. Returns
// false, and clicks nothing, while that element is missing, disabled or covered.
// oxlint-disable-next-line no-unused-expressions -- The test calls this function.
(selector, text) => {
  const isWanted = (element) => element.innerText.includes(text) && element.getClientRects().length > 0;
  const element = [...document.querySelectorAll(selector)].find(isWanted);
  if (!element || element.disabled) return false;
  element.scrollIntoView({ block: "center", behavior: "instant" });
  const { x, y, width, height } = element.getClientRects()[0];
  const topmost = document.elementFromPoint(x + width / 2, y + height / 2);
  if (!element.contains(topmost)) return false;
  element.focus({ preventScroll: true });
  // Pages tell a mouse click from a key press by its count.
  element.dispatchEvent(new MouseEvent("click", { bubbles: true, cancelable: true, detail: 1 }));
  return true;
};

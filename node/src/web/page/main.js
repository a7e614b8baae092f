// The explorer's entry point: routing, search, notices, the header and the footer.

import { show as showAccount } from "./account.js";
import { show as showBlock } from "./block.js";
import { forgetContracts, forgetLookups } from "./catalogue.js";
import { refreshNames } from "./contacts.js";
import { copyable, make, problem, prose, sentence, write } from "./dom.js";
import { orderingName, short } from "./format.js";
import { refreshInterfaces } from "./interfaces.js";
import { chain, node } from "./live.js";
import { show as showOrdering } from "./ordering.js";
import { show as showOverview } from "./overview.js";
import { mayPay } from "./pay.js";
import { find } from "./search.js";
import { show as showSend } from "./send.js";
import { viewHash } from "./tabs.js";
import { plain } from "./text.js";
import { forgetTokens } from "./tokens.js";
import { show as showTransaction } from "./transaction.js";
import { inTurns } from "./turns.js";
import { show as showMempool } from "./waiting.js";
import { wallets } from "./wallets.js";

/** The views are not imported on demand, because a browser never retries a module that failed to load. */
const VIEWS = {
  "": [showOverview, "Chain"],
  block: [showBlock, "Block"],
  tx: [showTransaction, "Transaction"],
  account: [showAccount, "Account"],
  ordering: [showOrdering, "Ordering"],
  waiting: [showMempool, "Mempool"],
  send: [showSend, "Send"],
};

const element = (id) => document.getElementById(id);
const view = element("view");

/** Cancels the current view's subscriptions when the user navigates away. */
let leaving = new AbortController();
/** The scroll position of each view, which the Back button restores. */
const places = new Map();
let shown = null;
let isLink = false;

async function go() {
  const [, name = "", argument = ""] = location.hash.split("/").map(decode);
  const [show, title] = VIEWS[Object.hasOwn(VIEWS, name) ? name : ""];
  leaving.abort();
  leaving = new AbortController();
  const { signal } = leaving;
  const here = viewHash();
  const place = isLink ? 0 : (places.get(here) ?? 0);
  const isFirst = shown === null;
  [shown, isLink] = [here, false];

  document.title = `${argument ? `${title} ${argument.length > 20 ? short(argument) : argument}` : title} · Synod`;
  for (const link of document.querySelectorAll("header nav a")) {
    if (link.hash === (name ? `#/${name}` : "#/")) link.setAttribute("aria-current", "page");
    else link.removeAttribute("aria-current");
  }
  const page = make("div", { class: `page ${name || "chain"}` });
  const loading = setTimeout(() => view.replaceChildren(make("p", { class: "loading" }, "Loading…")), 200);
  // The timer of an abandoned view would otherwise replace the next view, which nothing renders again.
  signal.addEventListener("abort", () => clearTimeout(loading));
  try {
    forgetLookups();
    forgetTokens();
    await Promise.all([chain.known(), refreshNames(), refreshInterfaces()]);
    if (signal.aborted) return;
    await show(page, argument, signal);
  } catch (error) {
    page.replaceChildren(make("h1", null, title), problem(error));
  }
  clearTimeout(loading);
  if (signal.aborted) return;
  view.replaceChildren(page);
  if (!isFirst) view.focus({ preventScroll: true });
  scrollTo(0, place);
}

function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function header() {
  const { status } = chain;
  write(element("network"), `${orderingName(status.ordering)}${status.testnet ? " · test network" : ""}`);
  document.querySelector('nav a[href="#/send"]').hidden = !mayPay();
  const about = element("about");
  const key = `${status.name} ${status.version} ${status.ordering}`;
  if (about.dataset.key === key) return;
  about.dataset.key = key;
  about.replaceChildren(
    make("span", { class: "narrow" }, element("network").textContent),
    make("span", null, make("bdi", null, plain(status.name, 64)), `, synod ${status.version}`),
    make("span", null, "chain ID ", copyable(String(status.chain_id), "the chain ID")),
    make(
      "span",
      null,
      "genesis ",
      copyable(status.genesis_hash, "the genesis hash", short(status.genesis_hash)),
    ),
    wallets,
  );
}

/** Whether notices are expanded. On a phone, each notice takes one line until the user opens it. */
let isUnfolded = !matchMedia("(max-width: 719px)").matches;

/** Shows a lost connection or the node's warnings above every view. */
function notices() {
  const list = [];
  const isLost = node.isLost || !chain.isResponsive;
  document.body.classList.toggle("lost", isLost);
  if (isLost)
    list.push([
      "lost",
      node.reason ?? "The node is not responding.",
      "What the explorer shows may be out of date. It reconnects automatically.",
    ]);
  else {
    if (chain.status?.syncing && chain.hasCommittee)
      list.push(["stops", "This node is behind the committee.", "`synod doctor` says what it waits for."]);
    for (const { stops, sentence: text, hint } of chain.status?.concerns ?? [])
      list.push([stops ? "stops" : "warns", text, hint]);
  }
  const text = JSON.stringify(list);
  const box = element("notices");
  if (box.dataset.text === text) return;
  box.dataset.text = text;
  box.replaceChildren(
    ...list.map(([kind, what, hint]) =>
      make(
        "details",
        { class: `notice ${kind}`, open: isUnfolded, ontoggle: ({ target }) => (isUnfolded = target.open) },
        make("summary", null, prose(what)),
        hint && prose(hint),
      ),
    ),
  );
}

const search = element("search");
search.addEventListener("submit", async (event) => {
  event.preventDefault();
  const { text } = search.elements;
  text.setCustomValidity("");
  try {
    location.hash = await find(text.value);
    isLink = true;
    text.value = "";
    text.blur();
  } catch (error) {
    text.setCustomValidity(sentence(error.message));
    text.reportValidity();
  }
});
search.elements.text.addEventListener("input", ({ target }) => target.setCustomValidity(""));

addEventListener("keydown", (event) => {
  const isTyping = event.target.matches("input, textarea, select");
  if (event.key === "/" && !isTyping && !event.ctrlKey && !event.metaKey) {
    event.preventDefault();
    search.elements.text.select();
  }
  if (event.key === "Escape" && event.target === search.elements.text) event.target.blur();
});

element("skip").addEventListener("click", () => view.focus());
addEventListener("click", (event) => {
  places.set(shown, scrollY);
  isLink = Boolean(event.target.closest?.("a"));
});
addEventListener("scroll", () => shown === viewHash() && places.set(shown, scrollY), { passive: true });
addEventListener("hashchange", go);
chain.addEventListener("status", header);
chain.addEventListener("status", notices);
chain.addEventListener("responsiveness", notices);
node.addEventListener("change", notices);
chain.addEventListener("status", inTurns(refreshNames));
chain.addEventListener("branch", forgetContracts);
chain.addEventListener("branch", forgetTokens);
chain.addEventListener("branch", inTurns(refreshInterfaces));
history.scrollRestoration = "manual";
go();

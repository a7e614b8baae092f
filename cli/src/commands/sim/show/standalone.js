// Starts the player in the self-contained page of `--html`. The URL fragment names the scene and the step, as in
// #paxos/3.

import { byId, fill, link, make } from "./dom.js";
import { Player } from "./player.js";

/** @type {import("./frames.js").Story[]} */
const stories = JSON.parse(byId("stories").textContent ?? "[]");
const sceneMenu = /** @type {HTMLSelectElement} */ (byId("scenes"));
const player = new Player((frame) => {
  history.replaceState(null, "", `#${encodeURIComponent(sceneMenu.value)}/${frame.address}`);
});

/** Builds the table of contents, with one section of scenes per topic. */
function contents() {
  return [...new Set(stories.map(({ subject }) => subject))].map((subject) => {
    const items = stories
      .filter((story) => story.subject === subject)
      .map(({ name, title, shows }) => {
        const heading = link("", `#${encodeURIComponent(name)}`, title);
        return make("li", "", heading, " ", make("code", "quiet", name), make("p", "", shows));
      });
    return make("section", "", make("h2", "", subject), make("ul", "", items));
  });
}

/**
 * Opens the scene and step in a URL fragment. An unknown scene opens the table of contents, unless the page has
 * only one story.
 * @param {string} address
 */
function openAddress(address) {
  const [name, step] = address.split("/");
  const story = stories.length === 1 ? stories[0] : stories.find((one) => encodeURIComponent(one.name) === name);
  document.title = byId("title").textContent = story?.title ?? "Synod: a course in scenes";
  sceneMenu.value = story?.name ?? "";
  byId("list").hidden = Boolean(story);
  byId("home").hidden = !story || stories.length === 1;
  byId("board").hidden = byId("controls").hidden = !story;
  player.load(story);
  if (story) player.showAddress(step);
  else history.replaceState(null, "", "#contents");
}

fill(byId("list"), contents());
fill(sceneMenu, new Option("Choose a scene", ""), stories.map(({ name }) => new Option(name, name)));
sceneMenu.hidden = stories.length === 1;
sceneMenu.onchange = () => {
  sceneMenu.blur();
  openAddress(encodeURIComponent(sceneMenu.value));
};
addEventListener("hashchange", () => openAddress(location.hash.slice(1)));
openAddress(location.hash.slice(1));

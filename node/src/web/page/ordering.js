// How the network agrees on the order: a committee's leader and votes, or miners and their branches.

import { leadership } from "./chain.js";
import { facts, make, refill, table } from "./dom.js";
import { counted, grouped, orderingName } from "./format.js";
import { chain, node } from "./live.js";
import { mining } from "./mining.js";
import { block } from "./names.js";
import { assembly } from "./seats.js";
import { plain } from "./text.js";
import { since } from "./time.js";
import { SHOWN, followVotes } from "./votes.js";

export async function show(view, _, signal) {
  const status = await chain.known();
  view.append(make("h1", null, orderingName(status.ordering)));
  const figures = make(
    "details",
    null,
    make("summary", null, "All figures of this node's ordering"),
    make("div"),
  );
  const update = () =>
    refill(
      figures.lastChild,
      facts(
        Object.entries(chain.status.facts).map(([name, value]) => [name.replaceAll("_", " "), plain(value)]),
      ),
    );
  chain.addEventListener("status", update, { signal });
  update();
  if (chain.hasCommittee) await committee(view, signal);
  else mining(view, signal);
  view.append(figures);
}

async function committee(view, signal) {
  while (!chain.committee)
    await new Promise((done) => chain.addEventListener("status", done, { once: true }));
  const [summary, figure, members, rounds, evidence] = ["div", "div", "div", "section", "section"].map(
    (name) => make(name),
  );
  figure.className = "figure large";
  view.append(make("div", { class: "council" }, summary, figure), members, rounds, evidence);
  let columns = [];
  const update = () => {
    refill(summary, ...rules());
    refill(figure, assembly(chain.committee, chain.status, leadership(chain.status).leader, columns[0]));
    refill(members, ...memberTable(columns));
    refill(rounds, ...leaders());
  };
  chain.addEventListener("status", update, { signal });
  followVotes(signal, (latest) => {
    columns = latest;
    update();
  });
  evidence.append(...(await faults()));
}

function rules() {
  const { members, quorum, faults: bearable, ordering, epoch } = chain.committee;
  const { leader, name, round, failed } = leadership(chain.status);
  const harm = ["pbft", "bpcon"].includes(ordering) ? "may fail or lie" : "may fail, and none may lie";
  const role = members[leader]?.connected
    ? ` leads ${name} ${round}`
    : ` should lead ${name} ${round}, and is not connected`;
  const leads = members[leader]
    ? [make("bdi", { class: "name" }, plain(members[leader].name, 40)), role]
    : ordering === "epaxos"
      ? "Nobody leads: each member proposes what its own clients submit"
      : "Nobody leads at the moment";
  return [
    make("p", { class: "lead" }, leads, "."),
    failed > 0 &&
      make(
        "p",
        { class: "bad" },
        `${counted(failed, "attempt")} to get a leader failed since the last decision.`,
      ),
    make("p", null, `${counted(members.length, "member")}: ${quorum} decide, ${bearable} ${harm}.`),
    make(
      "p",
      { class: "quiet" },
      `Waits for ${plain(chain.status.waits_for)}.`,
      epoch > 0 && ` Epoch ${epoch}: the members changed ${counted(epoch, "time")}.`,
    ),
  ].filter(Boolean);
}

function memberTable(columns) {
  const { members } = chain.committee;
  const { leader } = leadership(chain.status);
  const rows = members.map((member) => {
    const { index, name, address, height, connected_to: links } = member;
    const signed = columns.filter(({ signers }) => signers.includes(index)).length;
    const state = !member.connected
      ? "not connected"
      : member.votes === false
        ? "does not vote"
        : index === leader
          ? "leads"
          : "votes";
    return make(
      "tr",
      { class: state === "not connected" ? "away" : null },
      make(
        "th",
        { scope: "row" },
        make("a", { href: `#/account/${address}` }, make("bdi", { class: "name" }, plain(name, 40))),
        member.this_node && make("span", { class: "quiet wide" }, " this node"),
      ),
      make("td", { class: !member.connected ? "bad" : index === leader ? "leads" : null }, state),
      make("td", { class: "wide number" }, height === null ? "" : block(height)),
      // The links of a member that is gone are those that it had before.
      make(
        "td",
        { class: "wide number" },
        links && member.connected ? `${links.length} of ${members.length - 1}` : "",
      ),
      make(
        "td",
        null,
        strip(columns, index),
        make("span", { class: "hidden" }, `${signed} of ${columns.length}`),
      ),
    );
  });
  return [
    table(
      "Members",
      [
        ["Member"],
        ["State"],
        ["Block", "wide number"],
        ["Connected to", "wide number"],
        [`Last ${Math.max(columns.length, 1) === 1 ? "block" : `${columns.length} blocks`}`],
      ],
      make("tbody", null, rows),
    ),
    make(
      "p",
      { class: "legend quiet" },
      make("i", { class: "vote signed" }),
      " signed ",
      make("i", { class: "vote" }),
      " not among the signatures that were needed ",
      make("i", { class: "vote signed proposed" }),
      " proposed it",
    ),
  ];
}

/** The member's votes, the latest on the right. */
function strip(columns, index) {
  const cells = columns
    .slice(0, SHOWN)
    .reverse()
    .map(({ height, leader, signers }) => {
      const signed = signers.includes(index);
      const classes = ["vote", signed && "signed", leader === index && "proposed"].filter(Boolean).join(" ");
      return make("a", {
        class: classes,
        href: `#/block/${height}`,
        tabindex: -1,
        title: `block ${grouped(height)}${signed ? ", signed" : ""}${leader === index ? ", proposed" : ""}`,
      });
    });
  return make("span", { class: "strip", "aria-hidden": "true" }, cells);
}

/** Why the leader before was replaced, by the `reason` of `synod_recent`. */
const REASONS = {
  first: () => "the first since this node started",
  new_epoch: () => "the committee changed",
  renewed: () => "it began a new round itself",
  lied: (before) => [before, " was caught in a lie"],
  disconnected: (before) => [before, " was not connected"],
  no_progress: (before) => [before, " was silent or made no progress in time"],
};

/** The last leaders. EPaxos has none. */
function leaders() {
  if (chain.leaders.length === 0 && chain.committee.ordering === "epaxos") return [];
  const name = (text) => make("bdi", { class: "name" }, plain(text, 40));
  const rows = chain.leaders.map(({ name: leader, ordering, round, at, reason, before, skipped }) => {
    const kind = { pbft: "view", zab: "epoch" }[ordering] ?? "ballot";
    return make(
      "li",
      null,
      name(leader),
      ` in ${kind} ${round}, `,
      since(at),
      make("span", { class: "quiet" }, ": ", REASONS[reason](name(before ?? ""))),
      skipped > 0 &&
        make("span", { class: "bad" }, `; ${counted(skipped, kind)} in between did not begin here`),
    );
  });
  const none = make("p", { class: "quiet" }, "The leader has not changed since this node started.");
  return [make("h2", null, "Leaders"), rows.length === 0 ? none : make("ol", { class: "plain" }, rows)];
}

/** What members did wrong, with both of their statements. */
async function faults() {
  const found = await node.call("synod_evidence");
  if (found.length === 0) return [];
  return [
    make("h2", null, "Contradictions"),
    make(
      "ul",
      { class: "plain" },
      found.map((one) =>
        make(
          "li",
          { class: "bad" },
          one.kind === "contradiction"
            ? [make("bdi", null, plain(one.name, 40)), `: ${plain(one.proves)}, `]
            : `this node and the committee disagree at block ${grouped(one.height)}, `,
          since(one.seen_ms),
        ),
      ),
    ),
  ];
}

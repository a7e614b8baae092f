// The Ordering view: a committee's leader and signatures, or the miners and their branches.

import { leadership } from "./chain.js";
import { derive } from "./derive.js";
import { facts, make, refill, table, write } from "./dom.js";
import { counted, grouped, orderingName } from "./format.js";
import { chain, node } from "./live.js";
import { mining } from "./mining.js";
import { block } from "./names.js";
import { STATE_LABELS, assembly, isImpaired, memberState } from "./seats.js";
import { plain } from "./text.js";
import { since } from "./time.js";
import { SHOWN, followVotes, votes } from "./votes.js";

const EVIDENCE_PAUSE_MS = 5000;

export async function show(view, _, signal) {
  const heading = make("h1");
  view.append(heading);
  const figures = make("details", null, make("summary", null, "Consensus details of this node"), make("div"));
  const update = () => {
    write(heading, orderingName(chain.status.ordering));
    refill(
      figures.lastChild,
      facts(
        Object.entries(chain.status.facts).map(([name, value]) => [name.replaceAll("_", " "), plain(value)]),
      ),
    );
  };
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
  const update = () => {
    refill(summary, ...rules());
    const leader = chain.isResponsive ? leadership(chain.status).leader : null;
    refill(figure, assembly(chain.committee, chain.status, leader));
    refill(members, ...memberTable(votes()));
    refill(rounds, ...leaders());
  };
  for (const event of ["status", "responsiveness"]) chain.addEventListener(event, update, { signal });
  followVotes(signal, update);
  await derive(evidence, signal, {
    read: () => node.call("synod_evidence"),
    dependsOn: "mempool",
    render: faults,
    pauseMs: EVIDENCE_PAUSE_MS,
  });
}

function rules() {
  if (!chain.isResponsive) return [make("p", { class: "lead" }, "The committee's state is unknown.")];
  const { members, quorum, faults: tolerated, ordering, epoch } = chain.committee;
  const { leader, name, round, failed } = leadership(chain.status);
  const fault = ["pbft", "bpcon"].includes(ordering) ? "Byzantine member" : "crashed member";
  const state = members[leader] && memberState(members[leader], members);
  const term = `${name} ${round}`;
  const role = isImpaired(state) ? ` should lead ${term}, but is ${STATE_LABELS[state]}` : ` leads ${term}`;
  const leads = members[leader]
    ? [make("bdi", { class: "name" }, plain(members[leader].name, 40)), role]
    : ordering === "epaxos"
      ? "EPaxos has no leader: each member proposes its own clients' transactions"
      : "There is currently no leader";
  return [
    make("p", { class: "lead" }, leads, "."),
    failed > 0 &&
      make(
        "p",
        { class: "bad" },
        `${counted(failed, "attempt")} to elect a leader failed since the last decision.`,
      ),
    make(
      "p",
      null,
      `The committee has ${counted(members.length, "member")} and a quorum of ${quorum}. It tolerates ${counted(tolerated, fault)}.`,
    ),
    make(
      "p",
      { class: "quiet" },
      `The node is waiting for ${plain(chain.status.waits_for)}.`,
      epoch > 0 && ` Epoch ${epoch}: the committee has changed ${counted(epoch, "time")}.`,
    ),
  ].filter(Boolean);
}

function memberTable(columns) {
  const { members } = chain.committee;
  const { leader } = leadership(chain.status);
  const rows = members.map((member) => {
    const { index, name, address, height, connected_to: links } = member;
    const signed = columns.filter(({ signers }) => signers.includes(index)).length;
    const state = memberState(member, members);
    const isLeading = state === "online" && index === leader;
    return make(
      "tr",
      { class: state === "away" ? "away" : null },
      make(
        "th",
        { scope: "row" },
        make("a", { href: `#/account/${address}` }, make("bdi", { class: "name" }, plain(name, 40))),
        member.this_node && make("span", { class: "quiet wide" }, " this node"),
      ),
      make(
        "td",
        { class: isImpaired(state) ? "bad" : isLeading ? "leads" : null },
        isLeading ? "leader" : STATE_LABELS[state],
      ),
      make("td", { class: "wide number" }, height === null ? "" : block(height)),
      // A disconnected member's list of connections is out of date.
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
        ["Status"],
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
      " in the certificate ",
      make("i", { class: "vote" }),
      " not needed for the quorum ",
      make("i", { class: "vote signed proposed" }),
      " proposer",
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

/** Why the previous leader was replaced, for each `reason` of `synod_recent`. */
const REASONS = {
  first: () => "the first election since this node started",
  new_epoch: () => "the committee changed",
  renewed: () => "the same leader started a new round",
  lied: (before) => [before, " signed conflicting messages"],
  disconnected: (before) => [before, " was not connected"],
  no_progress: (before) => [before, " made no progress before the timeout"],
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
      skipped > 0 && make("span", { class: "bad" }, `; this node skipped ${counted(skipped, kind)}`),
    );
  });
  return [make("h2", null, "Leaders"), unelectedLeader(), rows.length > 0 && make("ol", { class: "plain" }, rows)];
}

/** Describes a leader that the list lacks. Under PBFT and BPCon, a committee's first leader needs no election. */
function unelectedLeader() {
  const { epoch, members } = chain.committee;
  if (chain.leaders[0]?.epoch >= epoch) return null;
  if (epoch === 0) return make("p", { class: "quiet" }, "The leader has not changed since this node started.");
  const leader = chain.isResponsive && members[leadership(chain.status).leader];
  return make(
    "p",
    { class: "quiet" },
    leader && [make("bdi", { class: "name" }, plain(leader.name, 40)), " leads the current committee. "],
    "This node has seen no election since the committee changed.",
  );
}

/** The section that lists the node's evidence of faulty members. */
function faults(found) {
  if (found.length === 0) return [];
  return [
    make("h2", null, "Evidence of faults"),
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

// The parts of the account view for an address with code: its origin, functions, events, ABI and bytecode.
//
// The creator is unknown if the node has pruned the state from the time of the creation.

import { identify } from "./catalogue.js";
import { derive } from "./derive.js";
import { copyable, facts, make, rawBytes } from "./dom.js";
import { event, eventList } from "./events.js";
import { functions } from "./functions.js";
import { entriesOf, signature } from "./interfaces.js";
import { node } from "./live.js";
import { account, transaction, wholeAccount } from "./names.js";
import { addressIn } from "./keccak.js";
import { interfaceForm } from "./paste.js";
import { plain } from "./text.js";
import { standardReads } from "./token.js";
import { TRANSFER } from "./tokens.js";
import { isTransfer, transfer } from "./transfers.js";

const FORWARDING_HINT =
  "This code makes delegate calls. If it is a proxy or a diamond, add the ABI of its implementation or facets below. " +
  "The call tree of a transaction shows which code it runs.";

/** An address's code, its match in the catalogue, and the contract to which it forwards calls. */
export async function codeAt(address) {
  const [{ code, code_hash: codeHash }, contract] = await Promise.all([
    node.call("synod_code", address),
    identify(address),
  ]);
  const [{ forwarding, beacon } = {}, next] = contract?.layers ?? [];
  if (next) await identify(next.address);
  const target = forwarding === "delegation" ? { delegate: next.address } : { implementation: next?.address };
  // Known implementations make delegate calls too, for example a Safe, or a UUPS contract when it upgrades.
  const innermost = contract?.layers.at(-1);
  const mayForward = innermost?.may_forward && !(next && innermost.matches.length > 0);
  return { code, codeHash, label: contract?.label, forwarding, mayForward, beacon, ...target };
}

/** The summary rows that name a contract's creator and, for a proxy, its implementation. */
export function contractSummary(address, { label, implementation, beacon }, signal) {
  // The node executes the creation's block again, so the view does not wait for the response.
  const origin = make("span", null, make("span", { class: "loading" }, "Loading…"));
  derive(origin, signal, {
    // The failure is a result too, because a retry with every status would execute the block every second.
    read: () => node.call("ots_getContractCreator", address).catch((error) => ({ failure: error.message })),
    dependsOn: "branch",
    render: creator,
  });
  return [
    label && [
      "Code matches",
      make("bdi", null, plain(label, 240)),
      make("span", { class: "quiet" }, " (in the node's catalogue; anyone can deploy the same code)"),
    ],
    ["Creator", origin],
    implementation && ["Implementation", wholeAccount(implementation)],
    beacon && ["Beacon", wholeAccount(beacon)],
  ];
}

function creator(creation) {
  if (!creation)
    return ["none; the contract is part of ", make("a", { href: "#/block/0" }, "the genesis block")];
  if (creation.failure) return make("span", { class: "quiet" }, `unknown: ${plain(creation.failure)}`);
  return [account(addressIn(creation.creator)), " in transaction ", transaction(creation.hash)];
}

/** The tab that lists a token's transfers between all of its holders. */
export function transferTab(address, signal) {
  const filter = { addresses: [address], topics: [[TRANSFER]] };
  const describe = (log, contract) => (isTransfer(log) ? transfer(log) : event(log, contract));
  return ["Transfers", eventList({ filter, describe, empty: "This token has no transfers yet." }, signal)];
}

/** The tabs that every address with code has. `token` is `null` for other contracts. */
export function codeTabs(address, target, token, signal) {
  const filter = { addresses: [address], topics: [] };
  const empty = "This address has not emitted any events yet.";
  return [
    ["Functions", functionList(address, target, token, signal), interfaceForm(address, target.codeHash)],
    ["Events", eventList({ filter, describe: event, empty }, signal)],
    [
      "Code",
      facts([["Code hash", copyable(target.codeHash, "the code hash")]]),
      rawBytes("Bytecode", target.code),
    ],
  ];
}

function functionList(address, target, token, signal) {
  const implementation = target.implementation ?? target.delegate;
  const bySignature = new Map();
  for (const entry of [...entriesOf(address), ...(token ? standardReads(token) : [])]) {
    if (entry.kind === "function" && !bySignature.has(signature(entry)))
      bySignature.set(signature(entry), entry);
  }
  let note = null;
  if (entriesOf(address).length === 0) {
    const place = implementation ? ["below or on the page of ", account(implementation)] : "below";
    note = [`To call ${token ? "other " : ""}functions, add the ABI `, place, ". ", importAdvice()];
  } else if (implementation && entriesOf(implementation).length > 0) {
    note = ["This address uses the ABI of ", account(implementation), "."];
  }
  return [
    note && make("p", { class: "quiet" }, note),
    target.mayForward && make("p", { class: "quiet" }, FORWARDING_HINT),
    functions(address, [...bySignature.values()], token, signal),
  ];
}

function importAdvice() {
  return [
    "On a local test network, ",
    make("code", null, "synod contract import"),
    " adds all ABIs of a build.",
  ];
}

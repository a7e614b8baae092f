// Follows events with viem's filters, viem's subscriptions and `synod contract events`. After each reorganisation,
// every follower must hold exactly the events of the chain.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { isDeepStrictEqual, promisify } from "node:util";
import { createPublicClient, createWalletClient, http, publicActions, webSocket } from "viem";
import { watchEvent } from "viem/actions";

const { RPC, SYNOD } = process.env;
const DEADLINE_MS = 60_000;
/** Deploys a contract that emits one event for each call. */
const EMITTER = "0x635f5f5fa15f526004601cf3";

const client = createWalletClient({ transport: http(RPC) }).extend(publicActions);
const [account] = await client.getAddresses();
const testnet = (...words) => promisify(execFile)(SYNOD, ["testnet", ...words]);
const keyOf = (log) => `${log.blockNumber} ${log.transactionHash}`;
const chainEvents = async () => new Set((await client.getLogs({ fromBlock: 0n })).map(keyOf));

/** The events that each follower holds, by its name. */
const followers = new Map();

function apply(events, key, isRemoved) {
  assert.equal(events.has(key), isRemoved, `${key} was reported twice, or removed without being added`);
  if (isRemoved) events.delete(key);
  else events.add(key);
}

/** Reads the past events, and then follows new ones. Returns once the node has installed the filter or subscription. */
async function followWithViem(name, transport) {
  const events = await chainEvents();
  followers.set(name, events);
  const viem = createPublicClient({ transport, pollingInterval: 100 });
  await new Promise((installed) => {
    const [owner, method] = viem.transport.subscribe
      ? [viem.transport, "subscribe"]
      : [viem, "createEventFilter"];
    const install = owner[method];
    owner[method] = (parameters) => install(parameters).finally(installed);
    watchEvent(viem, {
      onLogs: (logs) => logs.forEach((log) => apply(events, keyOf(log), log.removed)),
      onError(error) {
        console.error(name, error);
        process.exit(1);
      },
    });
  });
}

function followWithCli(address) {
  const events = new Set();
  followers.set("synod contract events", events);
  const { stdout } = spawn(SYNOD, ["contract", "events", address, "--follow", "--json"]);
  createInterface({ input: stdout }).on("line", (line) => {
    const { height, transaction, removed } = JSON.parse(line);
    apply(events, `${height} ${transaction}`, removed);
  });
}

async function expectEvents(count) {
  const expected = await chainEvents();
  assert.equal(expected.size, count);
  const deadline = Date.now() + DEADLINE_MS;
  for (const [name, events] of followers) {
    while (!isDeepStrictEqual(events, expected) && Date.now() < deadline) await setTimeout(50);
    assert.deepEqual(events, expected, `${name} differs from the chain`);
  }
}

const hash = await client.sendTransaction({ chain: null, account, data: EMITTER });
await testnet("mine");
const { contractAddress } = await client.getTransactionReceipt({ hash });
followWithCli(contractAddress);

let total = 0;
for (const depth of [1, 5, 50]) {
  for (let block = 0; block < depth; block += 1) {
    // Pauses between blocks keep the difficulty low.
    if (block % 5 === 0) await testnet("time", "+1m");
    await client.sendTransaction({ chain: null, account, to: contractAddress });
    await testnet("mine");
  }
  await followWithViem(`the filter from before depth ${depth}`, http(RPC));
  await followWithViem(`the subscription from before depth ${depth}`, webSocket(RPC.replace("http", "ws")));
  await expectEvents(total + depth);
  await testnet("reorg", "--depth", String(depth));
  await expectEvents(total);
  await testnet("mine");
  total += depth;
  await expectEvents(total);
  console.log(`depth ${depth}: ${followers.size} followers equal the chain`);
}
process.exit(0);

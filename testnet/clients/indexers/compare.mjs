// Sends the same transactions to Synod ($RPC) and anvil ($ANVIL), and compares the results of the trace_* methods.
import assert from "node:assert/strict";
import { runWorkload, connect } from "./workload.mjs";

// These fields depend on the chain, and not on what the transaction did.
const POSITIONS = ["blockHash", "blockNumber", "transactionHash", "transactionPosition"];

function comparable(result) {
  const text = JSON.stringify(result, (key, value) => (POSITIONS.includes(key) ? undefined : value));
  // Synod has one error for all state changes in a static call, while anvil has a second one for payments.
  return JSON.parse(text.replaceAll("CallNotAllowedInsideStatic", "StateChangeDuringStaticCall"));
}

async function collect(url) {
  const client = connect(url);
  const request = (method, ...params) => client.request({ method, params });
  const { receipts, sender, runner, store, heir } = await runWorkload(client);
  const results = new Map();
  for (const [name, { transactionHash, blockNumber }] of receipts) {
    results.set(`${name}: trace_transaction`, await request("trace_transaction", transactionHash));
    results.set(`${name}: trace_block`, await request("trace_block", blockNumber));
    const { miner } = await request("eth_getBlockByNumber", blockNumber, false);
    for (const types of [[], ["trace"], ["stateDiff"], ["trace", "stateDiff"]]) {
      const replayed = await request("trace_replayBlockTransactions", blockNumber, types);
      // The sender pays the same price on both chains, but the tip and its recipient differ.
      for (const { stateDiff } of replayed) delete stateDiff?.[miner];
      results.set(`${name}: replay [${types}]`, replayed);
    }
  }
  const blocks = [...receipts.values()].map((receipt) => receipt.blockNumber);
  const filters = {
    all: {},
    from: { fromAddress: [runner] },
    to: { toAddress: [store, heir] },
    both: { fromAddress: [sender], toAddress: [store] },
    union: { fromAddress: [sender], toAddress: [store], mode: "union" },
    "union of one list": { toAddress: [store], mode: "union" },
    intersection: { fromAddress: [sender], toAddress: [store], mode: "intersection" },
    page: { fromAddress: [runner], after: 3, count: 5 },
    "empty page": { count: 0 },
    "beyond the end": { after: 100000 },
  };
  for (const [name, filter] of Object.entries(filters)) {
    const range = { fromBlock: blocks[0], toBlock: blocks.at(-1) };
    results.set(`trace_filter: ${name}`, await request("trace_filter", { ...range, ...filter }));
  }
  return results;
}

const expected = await collect(process.env.ANVIL);
const actual = await collect(process.env.RPC);
let equal = 0;
for (const [name, result] of actual) {
  try {
    assert.deepEqual(comparable(result), comparable(expected.get(name)));
    equal += 1;
  } catch (error) {
    console.error(`${name}: ${error.message}`);
    process.exitCode = 1;
  }
}
console.log(`anvil: ${equal} of ${actual.size} results are equal`);

// Runs Subsquid's EVM processor on blocks 0 to $LAST_BLOCK, first with the trace_* methods and then with the debug_*
// methods. Both runs must find the same calls and storage changes. They write trace.json and debug.json.
const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const fs = require("node:fs");
const { EvmBatchProcessor } = require("@subsquid/evm-processor");

function index(api) {
  const processor = new EvmBatchProcessor()
    .setRpcEndpoint(process.env.RPC)
    .setRpcDataIngestionSettings({ preferTraceApi: api === "trace", useDebugApiForStateDiffs: api === "debug" })
    .setFinalityConfirmation(0)
    .setBlockRange({ from: 0, to: Number(process.env.LAST_BLOCK) })
    .setFields({ trace: { callFrom: true, callTo: true, callInput: true, error: true } })
    .addTrace({})
    .addStateDiff({});
  // The processor needs a database only to record its progress.
  const database = { connect: async () => ({ height: -1, hash: "0x" }), transact: (_, handle) => handle() };
  const found = { calls: [], slots: [] };
  processor.run(database, async ({ blocks }) => {
    for (const { header, traces, stateDiffs } of blocks) {
      for (const { type, traceAddress, action, error } of traces) {
        const call = type === "call" ? [action.from, action.to, action.input] : [];
        found.calls.push({ block: header.height, type, traceAddress, call, failed: Boolean(error) });
      }
      for (const { address, key, next } of stateDiffs) {
        if (key.startsWith("0x")) found.slots.push(`${header.height} ${address} ${key} ${BigInt(next ?? 0)}`);
      }
    }
    fs.writeFileSync(`${api}.json`, JSON.stringify(found));
  });
}

// The processor exits when it has finished, so each run needs a process of its own.
function indexInChild(api) {
  execFileSync(process.execPath, [__filename, api], { stdio: "pipe", timeout: 300_000 });
  return JSON.parse(fs.readFileSync(`${api}.json`, "utf8"));
}

// A replay omits most calls to precompiles, which also shifts the trace addresses of the calls after them.
const withoutPrecompiles = (calls) =>
  calls.filter(({ call: [, to] }) => !to || BigInt(to) > 0x100n).map(({ traceAddress, ...rest }) => rest);

if (process.argv[2]) {
  index(process.argv[2]);
} else {
  const actual = indexInChild("trace");
  const expected = indexInChild("debug");
  assert(actual.calls.length > 100 && actual.slots.length > 0);
  assert.deepEqual(withoutPrecompiles(actual.calls), withoutPrecompiles(expected.calls));
  assert.deepEqual(actual.slots.sort(), expected.slots.sort());
  console.log(`Subsquid: ${actual.calls.length} traces and ${actual.slots.length} storage changes, as expected`);
}

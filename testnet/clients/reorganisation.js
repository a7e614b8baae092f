// node0 is cut off and mines an event alone. When it joins the other three, their heavier branch replaces its own.
// A listener must hear the event, its removal, and the event again in a block of the new branch.
const assert = require("assert");
const { execFileSync } = require("child_process");
const { ethers } = require("ethers");
const { abi, bytecode } = require("./Notes.json");

// The first account that Hardhat and anvil fund; its key is public.
const KEY = "0xac0974bec39a17e36ba4a6b4d238ff944bacb478cbed5efcae784d7bf4f2ff80";
const testnet = (...words) => JSON.parse(execFileSync(process.env.SYNOD, ["testnet", ...words, "--json"]));

async function until(what, holds) {
  for (const end = Date.now() + 300_000; !(await holds()); ) {
    assert(Date.now() < end, `waited five minutes for ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

(async () => {
  const options = { cacheTimeout: -1 };
  const alone = new ethers.WebSocketProvider(process.env.RPC.replace("http", "ws"), undefined, options);
  const others = new ethers.JsonRpcProvider(testnet("up").endpoints.nodes[1].rpc, undefined, options);
  const notes = await new ethers.ContractFactory(abi, bytecode, new ethers.Wallet(KEY, alone)).deploy();
  await notes.deploymentTransaction().wait(3);
  const heard = [];
  await notes.on("Noted", (who, number, text, event) => heard.push(event.log));
  const filter = await alone.send("eth_newFilter", [{ address: notes.target }]);
  const polled = [];
  const poll = async () => polled.push(...(await alone.send("eth_getFilterChanges", [filter])));

  testnet("fault", "partition", "0", "1,2,3");
  await until("the cut", async () => (await alone.send("net_peerCount", [])) === "0x0");
  const sent = await notes.note("twice");
  await until("the event", async () => (await poll()) && heard.length);
  // ethers does not give a removal to the contract's listener. It makes an event of its own, named by the whole log.
  await alone.on({ orphan: "drop-log", log: { ...heard[0].toJSON(), removed: true } }, (log) => heard.push(log));
  await until("a heavier branch", async () => (await others.getBlockNumber()) > (await alone.getBlockNumber()) + 3);
  testnet("fault", "heal");
  await until("the event's return", async () => (await poll()) >= 3 && heard.length >= 3);

  for (const [first, removed, again] of [heard, polled]) {
    assert.deepEqual([first.removed, removed.removed, again.removed], [false, true, false]);
    assert(first.blockHash === removed.blockHash && first.blockHash !== again.blockHash);
    assert.equal(again.transactionHash, sent.hash);
  }
  assert.equal((await notes.queryFilter("Noted", 0)).length, 1);
  console.log("ethers: a subscription and a filter saw the event, its removal and its return");
  process.exit(0);
})().catch((error) => {
  console.error(error);
  process.exit(1);
});

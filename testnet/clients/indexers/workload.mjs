// Transactions that cover each kind of call, creation, failure and state change. Each is in a block of its own.
import { setTimeout } from "node:timers/promises";
import { createWalletClient, getContractAddress, http, keccak256, parseEther, parseGwei } from "viem";
import { privateKeyToAccount } from "viem/accounts";

// The first account that Hardhat and anvil fund.
const FUNDED = "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266";
// With equal caps, the sender pays this price whatever the base fee is.
const FEES = { gas: 1_000_000n, maxFeePerGas: parseGwei("10"), maxPriorityFeePerGas: parseGwei("10") };

const hex = (number, bytes) => number.toString(16).padStart(2 * bytes, "0");
const address = (number) => `0x${hex(number, 20)}`;

// Fragments of bytecode. A call forwards 100,000 gas and one word of input.
const push = (account) => `73${account.slice(2)}`;
const invoke = (opcode, to, pushValue) => `5f5f60205f${pushValue}${push(to)}620186a0${opcode}50`;
const call = (to, value = 0) => invoke("f1", to, `63${hex(value, 4)}`);
const callCode = (to, value = 0) => invoke("f2", to, `63${hex(value, 4)}`);
const delegateCall = (to) => invoke("f4", to, "");
const staticCall = (to) => invoke("fa", to, "");
const selfDestruct = (to) => `${push(to)}ff`;
const initCode = (code) => `61${hex(code.length / 2, 2)}80600a5f395ff3${code}`;
// Creates a contract with one wei, from init code of at most 32 bytes. CREATE2 uses the salt 0.
const spawn = (opcode, init) => `7f${init.padEnd(64, "0")}5f525f60205f6001${opcode}50`;
const create = (init) => spawn("f0", init);
const create2 = (init) => spawn("f5", init);
const REVERT = "602a5f5260205ffd";
// Stores the first word of its input in slot 1, and returns a word.
const STORE = "5f3560015560075f5260205ff3";
const FAILURES = {
  revert: REVERT,
  "empty revert": "5f5ffd",
  invalid: "fe",
  "undefined opcode": "0c",
  "bad jump": "5f56",
  "stack underflow": "01",
  "stack overflow": "5b5f5f56",
  "out of gas": "5b5f56",
  "out of gas for memory": "63ffffffff51",
  "huge offset": "5f1951",
  "return data out of bounds": "60015f5f3e",
  "long init code": "61c0015f5ff0",
};

// The retries give a node time to start.
export const connect = (url) => createWalletClient({ transport: http(url, { retryCount: 6 }) });

async function receiptOf(client, hash) {
  for (let attempt = 0; attempt < 1200; attempt++) {
    const receipt = await client.request({ method: "eth_getTransactionReceipt", params: [hash] });
    if (receipt) return receipt;
    await setTimeout(50);
  }
  throw new Error(`${hash} was not included within a minute`);
}

export async function runWorkload(client) {
  const account = privateKeyToAccount(keccak256("0x01"));
  const authority = privateKeyToAccount(keccak256("0x02"));
  const heir = address(0xbeef);
  await client.getChainId();
  const funding = { account: FUNDED, chain: null, to: account.address, value: parseEther("10") };
  await receiptOf(client, await client.sendTransaction(funding));

  const receipts = new Map();
  const send = async (name, transaction) => {
    const hash = await client.sendTransaction({ account, nonce: receipts.size, ...FEES, ...transaction });
    receipts.set(name, await receiptOf(client, hash));
    return receipts.get(name).contractAddress;
  };
  const deploy = (name, code) => send(`deploy ${name}`, { data: `0x${initCode(code)}` });
  const run = async (name, code) => {
    const to = await deploy(name, code);
    await send(name, { to, value: 100n });
    return to;
  };

  await send("pay a new account", { to: address(0xabcd), value: 5n });
  await send("pay it again", { to: address(0xabcd), value: 5n });
  await send("pay nothing", { to: address(0xabce) });
  await send("call a precompile", { to: address(4), data: "0x1234" });
  await send("fail in a precompile", { to: address(9), data: "0x1234" });
  await send("store in a constructor", { data: "0x600560025560015ff3", value: 3n });
  await send("deploy no code", { data: "0x00" });
  await send("revert in a constructor", { data: `0x${REVERT}` });
  await send("deploy too much code", { data: "0x6160015ff3" });
  await send("deploy unaffordable code", { data: "0x6160005ff3" });
  await send("deploy 0xef", { data: `0x${initCode("ef")}` });
  await send("self-destruct in a constructor", { data: `0x${selfDestruct(heir)}`, value: 9n });
  const nextContract = getContractAddress({ from: account.address, nonce: BigInt(receipts.size + 1) });
  await send("pay a future contract", { to: nextContract, value: 7n });
  await send("deploy at a funded address", { data: "0x600560025560015ff3" });

  const store = await deploy("store", STORE);
  for (const value of [1, 2, 0]) await send(`store ${value}`, { to: store, data: `0x${hex(value, 32)}` });
  const runner = await run("call types", call(store, 1) + delegateCall(store) + callCode(store, 2) + staticCall(store));
  await run("nested calls", call(runner, 10) + delegateCall(runner) + call(heir));
  await run("undone calls", call(runner, 10) + REVERT);
  await run("precompiles", staticCall(address(2)) + call(address(4), 1) + staticCall(address(9)) + call(store));
  await run("delegated precompiles", delegateCall(address(4)) + callCode(address(4)) + call(store));
  await run("store with only the stipend", `5f5f5f5f6001${push(store)}5ff1`);
  await run("insufficient balance", call(store, 1000));
  await run("payment in a static call", staticCall(runner));
  await run("factory", create(initCode(STORE)) + create2(initCode(STORE)) + create(REVERT) + create(selfDestruct(heir)));
  await run("address collision", create2("00") + create2("00"));
  const doomed = await run("self-destruct", call(store) + selfDestruct(heir));
  await run("nested self-destruct", call(doomed, 4) + call(store) + delegateCall(doomed));
  for (const [name, code] of Object.entries(FAILURES)) await run(`nested ${name}`, call(await run(name, code)));

  // anvil grants the refund for an existing authority even to a new one, so the fees match only if it exists.
  await send("pay the authority", { to: authority.address, value: 1n });
  for (const [nonce, delegate] of [store, runner, address(0)].entries()) {
    const authorizationList = [await authority.signAuthorization({ address: delegate, chainId: 0, nonce })];
    await send(`delegation ${nonce}`, { to: authority.address, data: `0x${hex(3, 32)}`, authorizationList });
  }
  return { receipts, sender: account.address, runner, store, heir };
}

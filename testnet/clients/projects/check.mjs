// Calls the latest deployment of the shop, and checks what the terminal, `chain watch` and the explorer show.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";
import { createWalletClient, http, parseAbi, parseAbiItem, publicActions } from "viem";

const { BROWSER, RPC, SYNOD, SYNOD_HOME } = process.env;
const client = createWalletClient({ transport: http(RPC) }).extend(publicActions);
const [account] = await client.getAddresses();
const explorer = JSON.parse(readFileSync(`${SYNOD_HOME}/testnet/endpoints.json`)).nodes[0].web;
const synod = (...words) => execFileSync(SYNOD, words, { encoding: "utf8", stdio: "pipe" });

function assertShows(output, texts) {
  for (const text of texts) assert(output.includes(text), `"${text}" is missing in:\n${output}`);
}

const watcher = spawn(SYNOD, ["chain", "watch"], { stdio: ["ignore", "pipe", "inherit"], timeout: 300_000 });
const watchedLines = createInterface({ input: watcher.stdout })[Symbol.asyncIterator]();

/** Returns the output of `chain watch` up to the first line that has `text`. */
async function watchUntil(text) {
  let output = "";
  while (!output.includes(text)) {
    const { value, done } = await watchedLines.next();
    assert(!done, `chain watch ended without "${text}":\n${output}`);
    output += `${value}\n`;
  }
  return output;
}

/** Calls a function without a simulation, and returns the transaction's hash once it is in a block. */
async function send(address, functionName, argument) {
  const abi = parseAbi([`function ${functionName}(uint256)`]);
  const request = { chain: null, account, address, abi, functionName, args: [argument], gas: 500_000n };
  const hash = await client.writeContract(request);
  await client.waitForTransactionReceipt({ hash });
  return hash;
}

const event = parseAbiItem(
  "event Opened(address shop, address proxy, address beaconProxy, address clone, address soladyClone)",
);
const addresses = (await client.getLogs({ event, fromBlock: 0n })).at(-1).args;
const labels = {
  shop: "[Shop]",
  proxy: "[proxy of Shop]",
  beaconProxy: "[proxy of Shop]",
  clone: "[clone of Shop]",
  soladyClone: "[clone of Shop]",
};

const browser = await chromium.launch({ executablePath: BROWSER });
const page = await browser.newPage();
await watchUntil("watching");
for (const [kind, address] of Object.entries(addresses)) {
  const refund = await send(address, "refund", 3n);
  assertShows(await watchUntil(refund), ["refund(amount: 3)", "refunding 3 wei", "ETHTransferFailed()"]);

  const abi = parseAbi(["function buy(uint256)"]);
  await assert.rejects(client.estimateContractGas({ account, address, abi, functionName: "buy", args: [8n] }));
  const estimate = ["eth_estimateGas", "not on the chain", "buy(items: 8)", "OutOfStock(wanted: 8, left: 5)"];
  assertShows(await watchUntil("8 items cost 16"), estimate);

  const hash = await send(address, "buy", 9n);
  const texts = [address, labels[kind], "buy(items: 9)", "OutOfStock(wanted: 9, left: 5)", "9 items cost 18"];
  assertShows(await watchUntil(hash), texts);
  assertShows(synod("chain", "tx", hash), texts);
  assertShows(synod("contract", "trace", hash), [...texts, "[Prices]"]);
  assertShows(synod("contract", "send", address, "buy", "2", "--from", "dev0"), ["Sold(items: 2)", "2 items cost 4"]);

  await page.goto(`${explorer}/#/tx/${hash}`);
  await page.getByText(hash).waitFor();
  assertShows(
    await page.innerText("main"),
    texts.map((text) => text.replaceAll(":", "")),
  );
}
watcher.kill();
await browser.close();
console.log(`${process.argv[2]}: decoded in the terminal, chain watch and the explorer, also behind proxies and clones`);

// Calls the latest deployment of the shop, and checks what the terminal and the explorer show.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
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

const event = parseAbiItem("event Opened(address shop, address proxy, address beaconProxy, address clone)");
const addresses = (await client.getLogs({ event, fromBlock: 0n })).at(-1).args;
const labels = {
  shop: "[Shop]",
  proxy: "[proxy of Shop]",
  beaconProxy: "[proxy of Shop]",
  clone: "[clone of Shop]",
};

const browser = await chromium.launch({ executablePath: BROWSER });
const page = await browser.newPage();
for (const [kind, address] of Object.entries(addresses)) {
  const abi = parseAbi(["function buy(uint256)"]);
  const hash = await client.writeContract({
    chain: null,
    account,
    address,
    abi,
    functionName: "buy",
    args: [9n],
    gas: 500_000n,
  });
  await client.waitForTransactionReceipt({ hash });

  const texts = [address, labels[kind], "buy(items: 9)", "OutOfStock(wanted: 9, left: 5)", "9 items cost 18"];
  assertShows(synod("chain", "tx", hash), texts);
  assertShows(synod("contract", "trace", hash), [...texts, "[Prices]"]);
  assertShows(synod("contract", "send", address, "buy", "2", "--from", "dev0"), ["Sold(items: 2)"]);

  await page.goto(`${explorer}/#/tx/${hash}`);
  await page.getByText(hash).waitFor();
  assertShows(
    await page.innerText("main"),
    texts.map((text) => text.replaceAll(":", "")),
  );
}
await browser.close();
console.log(`${process.argv[2]}: decoded in the terminal and the explorer, also behind proxies and a clone`);

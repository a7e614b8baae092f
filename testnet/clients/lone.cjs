// One payment at a time, from its submission to its receipt: at Synod and at anvil, in turns.
const http = require("http");
const { ethers } = require("ethers");

// The first account that Hardhat and anvil fund; its key is public.
const wallet = new ethers.Wallet("0xac0974bec39a17e36ba4a6b4d238ff944bacb478cbed5efcae784d7bf4f2ff80");
const [TURNS, PAYMENTS] = [5, 100];
const agent = new http.Agent({ keepAlive: true, noDelay: true });
const median = (values) => values.sort((one, other) => one - other)[values.length >> 1];

function call(url, method, ...params) {
  return new Promise((resolve, reject) => {
    const request = http.request(url, { agent, method: "POST", headers: { "content-type": "application/json" } }, (answer) => {
      let text = "";
      answer.on("data", (part) => (text += part));
      answer.on("end", () => {
        const { result, error } = JSON.parse(text);
        error ? reject(new Error(`${url}: ${method}: ${error.message}`)) : resolve(result);
      });
    });
    request.on("error", reject).end(JSON.stringify({ jsonrpc: "2.0", id: 1, method, params }));
  });
}

const ways = {
  "eth_sendRawTransaction, then polls": async (url, raw) => {
    const hash = await call(url, "eth_sendRawTransaction", raw);
    while (!(await call(url, "eth_getTransactionReceipt", hash)));
  },
  eth_sendRawTransactionSync: (url, raw) => call(url, "eth_sendRawTransactionSync", raw),
};

async function milliseconds(url, pay) {
  const chainId = await call(url, "eth_chainId");
  const first = Number(await call(url, "eth_getTransactionCount", wallet.address, "latest"));
  const times = [];
  for (let nonce = first; nonce < first + PAYMENTS; nonce++) {
    const fees = { gasLimit: 21000, maxFeePerGas: 10n ** 10n, maxPriorityFeePerGas: 10n ** 9n };
    const raw = await wallet.signTransaction({ chainId, nonce, to: ethers.ZeroAddress, value: 1, ...fees });
    // The other nodes finish the payment before.
    await new Promise((resolve) => setTimeout(resolve, 10));
    const begun = performance.now();
    await pay(url, raw);
    times.push(performance.now() - begun);
  }
  return median(times);
}

async function main() {
  for (const [name, pay] of Object.entries(ways)) {
    const [ours, theirs] = [[], []];
    for (let turn = 0; turn < TURNS; turn++) {
      ours.push(await milliseconds(process.env.RPC, pay));
      theirs.push(await milliseconds(process.env.ANVIL, pay));
    }
    const [synod, anvil] = [median(ours), median(theirs)];
    console.log(`${name}: p50 ${synod.toFixed(2)} ms, anvil ${anvil.toFixed(2)} ms, ratio ${(synod / anvil).toFixed(2)}`);
  }
  agent.destroy();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});

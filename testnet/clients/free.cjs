// ethers, viem, and the calls with which MetaMask prices a transaction, on a network without fees.
const assert = require("assert");
const { ethers } = require("ethers");
const viem = require("viem");
const { privateKeyToAccount } = require("viem/accounts");

async function main() {
  const { RPC, KEY } = process.env;
  const provider = new ethers.JsonRpcProvider(RPC, undefined, { pollingInterval: 50 });
  const wallet = new ethers.Wallet(KEY, provider);
  const to = wallet.address;
  assert.equal(await provider.getBalance(to), 0n);

  const history = await provider.send("eth_feeHistory", ["0x5", "latest", [10, 20, 30]]);
  const block = await provider.send("eth_getBlockByNumber", ["latest", false]);
  const offers = [await provider.send("eth_gasPrice", []), await provider.send("eth_maxPriorityFeePerGas", [])];
  const prices = [...offers, block.baseFeePerGas, ...history.baseFeePerGas, ...history.reward.flat()];
  assert.deepEqual([...new Set(prices)], ["0x0"]);
  assert.equal(await provider.send("eth_estimateGas", [{ from: to, to, gasPrice: "0x3b9aca00" }]), "0x5208");
  console.log("MetaMask's calls: every price is 0");

  const receipt = await (await wallet.sendTransaction({ to })).wait();
  assert.deepEqual([receipt.status, receipt.fee], [1, 0n]);
  console.log("ethers: sent at a price of 0");

  const client = viem.createWalletClient({ account: privateKeyToAccount(KEY), transport: viem.http(RPC), pollingInterval: 50 });
  const hash = await client.sendTransaction({ to, chain: null });
  const { status, effectiveGasPrice } = await client.extend(viem.publicActions).waitForTransactionReceipt({ hash });
  assert.deepEqual([status, effectiveGasPrice ?? 0n], ["success", 0n]);
  console.log("viem: sent at a price of 0");
  provider.destroy();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});

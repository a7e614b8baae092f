// Uses the deployed contracts through viem: reads in one Multicall3, a swap on Uniswap v2, a vote of the Governor, and a
// payment out of a Safe that two of its three owners sign.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createPublicClient, createWalletClient, defineChain, encodeFunctionData, http, keccak256, multicall3Abi } from "viem";
import { parseEther, toHex, zeroAddress } from "viem";
import { privateKeyToAccount } from "viem/accounts";
import constants from "./node_modules/viem/_cjs/constants/contracts.js";

const { RPC, KEY, SYNOD, WETH } = process.env;
// Two more accounts that Hardhat and anvil fund.
const OTHERS = [
  "0x59c6995e998f97a5a0044966f0945389dc9e86dae88c7a8412f4603b6b78690d",
  "0x5de4111afa1a4b94908f83103eb1f1706367c2e68ca870fc3fb9a804cdab365a",
];
const transport = http(RPC);
const id = await createPublicClient({ transport }).getChainId();
const nativeCurrency = { name: "SYN", symbol: "SYN", decimals: 18 };
const chain = defineChain({ id, name: "Synod", nativeCurrency, rpcUrls: { default: { http: [RPC] } } });
const client = createPublicClient({ chain, transport });
const me = privateKeyToAccount(KEY);
const wallet = createWalletClient({ account: me, chain, transport });
const read = (path) => JSON.parse(readFileSync(path, "utf8"));

async function done(hash) {
  const receipt = await client.waitForTransactionReceipt({ hash, pollingInterval: 20 });
  assert.equal(receipt.status, "success");
  return receipt;
}

async function deploy({ abi, bytecode }, ...args) {
  const code = bytecode.object ?? bytecode;
  const hash = await wallet.deployContract({ abi, bytecode: code.startsWith("0x") ? code : `0x${code}`, args });
  return { address: (await done(hash)).contractAddress, abi };
}

const call = (contract, functionName, ...args) => client.readContract({ ...contract, functionName, args });
const send = async (contract, functionName, args, value = 0n) =>
  done(await wallet.writeContract({ ...contract, functionName, args, value }));

/** What forge's script and hardhat's Ignition deployed. */
const [forged, ignited] = [
  Object.fromEntries(
    read(`broadcast/Deploy.s.sol/${id}/run-latest.json`)
      .transactions.filter((one) => one.transactionType.startsWith("CREATE"))
      .map((one) => [one.contractName, one.contractAddress]),
  ),
  Object.fromEntries(
    Object.entries(read(`ignition/deployments/chain-${id}/deployed_addresses.json`)).map(([name, address]) => [
      name.replace("Suite#", ""),
      address,
    ]),
  ),
];
const [goldAbi, deedAbi, councilAbi] = ["Gold", "Deed", "Council"].map((name) => read(`out/Suite.sol/${name}.json`).abi);
const gold = { address: forged.Gold, abi: goldAbi };

// Multicall3: all in one call.
const multicall = await deploy({ abi: multicall3Abi, bytecode: constants.multicall3Bytecode });
const answers = await client.multicall({
  multicallAddress: multicall.address,
  allowFailure: false,
  contracts: [
    { ...gold, functionName: "symbol" },
    { ...gold, functionName: "getVotes", args: [me.address] },
    { address: forged.Deed, abi: deedAbi, functionName: "ownerOf", args: [7n] },
    { address: ignited.Deed, abi: deedAbi, functionName: "ownerOf", args: [9n] },
    { address: ignited.Gold, abi: goldAbi, functionName: "balanceOf", args: [me.address] },
  ],
});
assert.deepEqual(answers, ["GLD", parseEther("1000"), me.address, me.address, parseEther("1000")]);
console.log("viem: Multicall3 as expected");

// Uniswap v2: a pool of 100 GLD and 10 SYN, and a swap.
const periphery = "node_modules/@uniswap/v2-periphery/build";
const factory = await deploy(read("node_modules/@uniswap/v2-core/build/UniswapV2Factory.json"), zeroAddress);
const router = await deploy(read(`${periphery}/UniswapV2Router02.json`), factory.address, WETH);
const soon = 2n ** 40n;
await send(gold, "approve", [router.address, parseEther("100")]);
const pool = [gold.address, parseEther("100"), 0n, 0n, me.address, soon];
await send(router, "addLiquidityETH", pool, parseEther("10"));
const before = await call(gold, "balanceOf", me.address);
await send(router, "swapExactETHForTokens", [0n, [WETH, gold.address], me.address, soon], parseEther("1"));
const bought = (await call(gold, "balanceOf", me.address)) - before;
// x · y = k, after a fee of 0.3 %.
assert.equal(bought, (parseEther("100") * 997n) / (10_000n + 997n));
console.log("viem: Uniswap v2 as expected");

// The Governor: a proposal passes once enough blocks have come. Nobody else makes them on an idle committee.
const council = { address: forged.Council, abi: councilAbi };
const mine = (blocks) => execFileSync(SYNOD, ["testnet", "mine", String(blocks), "--rpc", RPC], { stdio: "ignore" });
await send(gold, "transfer", [council.address, parseEther("5")]);
const gift = encodeFunctionData({ abi: goldAbi, functionName: "transfer", args: [zeroAddress.replace(/0$/, "1"), 5n] });
const action = [[gold.address], [0n], [gift]];
await send(council, "propose", [...action, "a gift"]);
const description = keccak256(toHex("a gift"));
const proposal = await call(council, "hashProposal", ...action, description);
mine(2);
await send(council, "castVote", [proposal, 1]);
mine(4);
await send(council, "execute", [...action, description]);
assert.equal(await call(gold, "balanceOf", zeroAddress.replace(/0$/, "1")), 5n);
console.log("viem: Governor as expected");

// A Safe: two of three owners sign a payment.
const build = "node_modules/@safe-global/safe-contracts/build/artifacts/contracts";
const singleton = await deploy(read(`${build}/Safe.sol/Safe.json`));
const proxies = await deploy(read(`${build}/proxies/SafeProxyFactory.sol/SafeProxyFactory.json`));
const owners = [me, ...OTHERS.map((key) => privateKeyToAccount(key))];
const setup = [owners.map((owner) => owner.address), 2n, zeroAddress, "0x", zeroAddress, zeroAddress, 0n, zeroAddress];
const initializer = encodeFunctionData({ abi: singleton.abi, functionName: "setup", args: setup });
const make = { ...proxies, functionName: "createProxyWithNonce", args: [singleton.address, initializer, 0n], account: me };
const { result, request } = await client.simulateContract(make);
await done(await wallet.writeContract(request));
const safe = { address: result, abi: singleton.abi };
await done(await wallet.sendTransaction({ to: safe.address, value: parseEther("2") }));
const to = "0x00000000000000000000000000000000000a11ce";
const payment = [to, parseEther("1"), "0x", 0, 0n, 0n, 0n, zeroAddress, zeroAddress];
const hash = await call(safe, "getTransactionHash", ...payment, 0n);
const sign = async (signers) => {
  const sorted = signers.toSorted((a, b) => (a.address.toLowerCase() < b.address.toLowerCase() ? -1 : 1));
  return `0x${(await Promise.all(sorted.map((owner) => owner.sign({ hash })))).map((one) => one.slice(2)).join("")}`;
};
await assert.rejects(send(safe, "execTransaction", [...payment, await sign([me])]), /GS020/);
await send(safe, "execTransaction", [...payment, await sign(owners.slice(1))]);
assert.equal(await client.getBalance({ address: to }), parseEther("1"));
console.log("viem: Safe as expected");
// A timer that is left over would keep the process alive for minutes.
process.exit(0);

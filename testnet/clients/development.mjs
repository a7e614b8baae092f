// Tries the features of development tools with viem: unlocked accounts, the CREATE2 deployer, deployments without a
// key, the fork Osaka, and simulations.
import assert from "assert";
import crypto from "crypto";
import fs from "fs";
import * as viem from "viem";
import { generatePrivateKey, privateKeyToAccount } from "viem/accounts";

const { abi, bytecode } = JSON.parse(fs.readFileSync("Notes.json"));
const transport = viem.http(process.env.RPC);
const [, , , me, you] = await viem.createWalletClient({ transport }).getAddresses();
const client = viem.createWalletClient({ transport, account: me, pollingInterval: 100 }).extend(viem.publicActions);
const succeeded = async (hash) => {
  const receipt = await client.waitForTransactionReceipt({ hash });
  assert.equal(receipt.status, "success");
  return receipt;
};
const send = async (transaction) => succeeded(await client.sendTransaction({ chain: null, ...transaction }));
const count = (address) => client.readContract({ address, abi, functionName: "count" });
const note = viem.encodeFunctionData({ abi, functionName: "note", args: ["hi"] });

// The node signs messages and typed data.
assert(await viem.verifyMessage({ address: me, message: "hi", signature: await client.signMessage({ message: "hi" }) }));
const typed = {
  domain: { name: "Notes", chainId: await client.getChainId() },
  types: { Note: [{ name: "texts", type: "string[]" }, { name: "number", type: "uint256" }] },
  primaryType: "Note",
  message: { texts: ["a", "b"], number: 2n ** 200n },
};
assert(await viem.verifyTypedData({ ...typed, address: me, signature: await client.signTypedData(typed) }));

// A contract at an address that is known in advance.
const [deployer, salt] = ["0x4e59b44847b379578588920cA78FbF26c0B4956C", generatePrivateKey()];
await send({ to: deployer, data: viem.concat([salt, bytecode]) });
const notes = viem.getCreate2Address({ from: deployer, salt, bytecode });
assert.equal(await count(notes), 0n);

// A deployment that nobody has the key of, as Multicall3's: a made-up signature, whose sender is funded first.
const madeUp = { v: 27n, r: "0x" + "22".repeat(32), s: viem.pad(viem.toHex(crypto.randomBytes(16))) };
const keyless = viem.serializeTransaction({ nonce: 0, gasPrice: 10n ** 11n, gas: 2_000_000n, data: bytecode }, madeUp);
await send({ to: await viem.recoverTransactionAddress({ serializedTransaction: keyless }), value: viem.parseEther("1") });
assert.equal((await client.sendRawTransactionSync({ serializedTransaction: keyless })).status, "success");

// An account without money takes the contract's code, and another account pays for that (EIP-7702).
const owner = privateKeyToAccount(generatePrivateKey());
const authorization = await client.signAuthorization({ account: owner, contractAddress: notes });
await send({ to: owner.address, data: note, authorizationList: [authorization] });
assert.deepEqual([await count(owner.address), await count(notes)], [1n, 0n]);

// A passkey's signature (EIP-7951).
const { publicKey, privateKey } = crypto.generateKeyPairSync("ec", { namedCurve: "P-256" });
const signature = crypto.sign("sha256", Buffer.from("hi"), { key: privateKey, dsaEncoding: "ieee-p1363" });
const point = publicKey.export({ type: "spki", format: "der" }).subarray(-64);
const input = viem.concat([viem.sha256(viem.toHex("hi")), viem.toHex(signature), viem.toHex(point)]);
assert.equal(BigInt((await client.call({ to: viem.pad("0x100", { size: 20 }), data: input })).data), 1n);

// Simulated calls build on each other, and change nothing.
const noting = { to: notes, abi, functionName: "note", args: ["hi"] };
const calls = [noting, noting, { to: you, value: 5n }];
const { results, assetChanges } = await client.simulateCalls({ account: me, calls, traceAssetChanges: true });
assert.deepEqual([results[1].result, assetChanges[0].value.diff, await count(notes)], [2n, -5n, 0n]);
const { accessList } = await client.createAccessList({ to: notes, data: note });
assert.equal(accessList[0].storageKeys.length, 2);

// A payment name succeeds once, as docs/ethereum.md shows.
const claim = viem.keccak256(viem.toHex("invoice-17"));
const claiming = [{ address: "0x0000000000000000000000000053796e6f640002", storageKeys: [claim] }];
await send({ to: you, value: 1n, accessList: claiming });
await assert.rejects(send({ to: you, value: 1n, accessList: claiming }), /name_used/);

await assert.rejects(client.request({ method: "evm_snapshot" }), /anvil --fork-url/);
console.log("unlocked accounts, Osaka and simulations: all as expected");

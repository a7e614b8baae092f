import { createRequire } from "node:module";
import ignition from "@nomicfoundation/hardhat-ignition-viem";
import { defineConfig } from "hardhat/config";

const require = createRequire(import.meta.url);

export default defineConfig({
  plugins: [ignition],
  // The compiler from npm: hardhat would download one.
  solidity: {
    version: require("solc/package.json").version,
    path: require.resolve("solc/soljson.js"),
  },
  networks: { synod: { type: "http", url: process.env.RPC } },
  ignition: { requiredConfirmations: 1 },
});

// Compiles Notes.sol to Notes.json.
const fs = require("fs");
const solc = require("solc");

const input = {
  language: "Solidity",
  sources: { "Notes.sol": { content: fs.readFileSync("Notes.sol", "utf8") } },
  settings: { outputSelection: { "*": { "*": ["abi", "evm.bytecode.object"] } } },
};
const output = JSON.parse(solc.compile(JSON.stringify(input)));
for (const error of output.errors || []) console.error(error.formattedMessage);
const contract = output.contracts["Notes.sol"].Notes;
fs.writeFileSync("Notes.json", JSON.stringify({ abi: contract.abi, bytecode: "0x" + contract.evm.bytecode.object }));

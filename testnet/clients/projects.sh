#!/bin/sh
# Deploys one project with Foundry and with Hardhat, imports each build, and checks that the terminal and the explorer
# decode its transactions. Needs Node.js with npm, Python 3, and Chromium or Chrome on the PATH.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
if ! BROWSER="$(command -v google-chrome || command -v chromium)"; then
  echo "skipped: neither google-chrome nor chromium is on the PATH" >&2
  exit 77
fi
unset RPC
set -- --ordering paxos --nodes 1 --no-sync
# shellcheck source=testnet/clients/network.sh
. "$root/testnet/clients/network.sh"

cd "$root/testnet/clients"
cp -R projects/. suites/foundry.toml suites/hardhat.config.js suites/package.json suites/solc "$folder"
cd "$folder"
# Hardhat needs a newer Node.js than many systems have.
npm install --silent --no-audit --no-fund --prefix newer node@22
PATH="$folder/node_modules/.bin:$folder/newer/node_modules/.bin:$PATH"
npm install --silent --no-audit --no-fund playwright-core
export BROWSER CI=true HARDHAT_IGNITION_CONFIRM_DEPLOYMENT=false

forge script script/Deploy.s.sol --quiet --rpc-url "$RPC" --broadcast \
  --unlocked --sender 0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266
"$SYNOD" contract import out
node check.mjs Foundry

hardhat ignition deploy ignition/modules/Shop.js --network synod >/dev/null
"$SYNOD" contract import artifacts --replace
node check.mjs Hardhat

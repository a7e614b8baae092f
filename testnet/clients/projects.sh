#!/bin/sh
# Deploys one project with Foundry and with Hardhat, imports each build, and checks that the terminal, `chain watch`
# and the explorer decode its transactions. Needs Node.js 26 with npm, Python 3, and Chromium or Chrome on the PATH.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/clients/versions.sh
. "$root/testnet/clients/versions.sh"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require node npm python3
BROWSER="$(command -v google-chrome || command -v chromium)" || skip "google-chrome or chromium"
unset RPC
set -- --ordering paxos --nodes 1 --no-sync
# shellcheck source=testnet/clients/network.sh
. "$root/testnet/clients/network.sh"

cd "$root/testnet/clients"
cp -R projects/. suites/foundry.toml suites/hardhat.config.js suites/package.json suites/solc "$folder"
cd "$folder"
PATH="$folder/node_modules/.bin:$PATH"
npm install --loglevel error --no-audit --no-fund "$playwright_package" forge-std@1.1.2 solady@0.1.26
# Hardhat expects the layout of forge-std's repository, which the npm package lacks.
mkdir node_modules/forge-std/src
cp node_modules/forge-std/console2.sol node_modules/forge-std/src
export FOUNDRY_REMAPPINGS=solady/=node_modules/solady/
export BROWSER CI=true HARDHAT_IGNITION_CONFIRM_DEPLOYMENT=false

# Shows a command's output only if it fails. The compiler has hundreds of warnings about Solady.
quietly() {
  "$@" >output.log 2>&1 || { cat output.log >&2; return 1; }
}

forge script script/Deploy.s.sol --quiet --rpc-url "$RPC" --broadcast \
  --unlocked --sender 0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266
"$SYNOD" contract import out
node check.mjs Foundry

quietly hardhat ignition deploy ignition/modules/Shop.js --network synod
# Ignition has deployed the production profile. This replaces its artifacts with those of the default profile.
quietly hardhat compile
rm -r out
"$SYNOD" contract import --replace
node check.mjs Hardhat

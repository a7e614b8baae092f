#!/bin/sh
# Runs a Hardhat 2 test suite against `synod testnet up --test-controls`, on one node and on four PBFT members, and then
# audits the chain. Needs Node.js 26 with npm, and Python 3.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/clients/versions.sh
. "$root/testnet/clients/versions.sh"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require node npm python3
unset RPC
set -- --test-controls --ordering paxos --nodes 1 "$@"
# shellcheck source=testnet/clients/network.sh
. "$root/testnet/clients/network.sh"
GATEWAY="$(echo "$started" | python3 -c 'import json, sys; print(json.load(sys.stdin)["endpoints"]["gateway"])')"
export GATEWAY CI=true

cp -R "$root"/testnet/clients/controls/. "$folder"
cd "$folder"
npm install --loglevel error --no-audit --no-fund --legacy-peer-deps "$ethers_package" "$solc_package"

node_modules/.bin/hardhat test --network localhost
"$SYNOD" testnet reset --ordering pbft --nodes 4 >/dev/null
node_modules/.bin/hardhat test --network localhost
"$SYNOD" chain audit 0 1 2 3

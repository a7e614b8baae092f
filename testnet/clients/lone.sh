#!/bin/sh
# Times a lone payment until its receipt, on four nodes of this machine and on anvil, which has one node and no disk.
# Needs Node.js 26 with npm, and Python 3. ANVIL_PORT is anvil's port (23745).
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/clients/versions.sh
. "$root/testnet/clients/versions.sh"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require node npm python3
. "$root/testnet/clients/network.sh"

cp "$root/testnet/clients/lone.cjs" "$folder"
cd "$folder"
npm install --loglevel error --no-audit --no-fund "$ethers_package" "$anvil_package"
port="${ANVIL_PORT:-23745}"
# The binary itself: npm's wrapper would leave it running at the end.
"$(find node_modules/@foundry-rs -path '*/anvil-*/bin/anvil' | head -n 1)" --silent --port "$port" &
anvil=$!
trap 'kill "$anvil"; end' EXIT
sleep 1
ANVIL="http://127.0.0.1:$port" node lone.cjs

#!/bin/sh
# An ethers listener across a reorganisation, among four miners on this machine. Needs Node.js 26 with npm, and Python 3.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/clients/versions.sh
. "$root/testnet/clients/versions.sh"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require node npm python3
unset RPC
set -- --ordering pow --faults
. "$root/testnet/clients/network.sh"

cp "$root"/testnet/clients/*.* "$folder"
cd "$folder"
npm install --loglevel error --no-audit --no-fund "$ethers_package" "$solc_package"
node compile.js
node reorganisation.js

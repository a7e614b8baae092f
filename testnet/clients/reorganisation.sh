#!/bin/sh
# An ethers listener across a reorganisation, among four miners on this machine. Needs Node.js with npm, and Python 3.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
unset RPC
set -- --ordering pow --faults
. "$root/testnet/clients/network.sh"

cp "$root"/testnet/clients/*.* "$folder"
cd "$folder"
npm install --silent --no-audit --no-fund ethers solc
node compile.js
node reorganisation.js

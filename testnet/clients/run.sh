#!/bin/sh
# ethers, viem and web3.py, as their users install them, against four nodes on this machine: payments, a
# contract, its events and errors, fees, blocks, traces, unlocked accounts, the fork Osaka.
# Needs Node.js 26 with npm, and Python 3 with venv.
# `--ordering pow` takes miners instead of a committee; network.sh has more.
# The last check compares the responses with the schemas in SCHEMAS, a clone of github.com/ethereum/execution-apis.
# The schemas do not cover native transactions, the pending block or pending transactions. For pending data, Synod returns
# `null` in the same fields as geth.
set -eu
if [ -n "${SCHEMAS:-}" ]; then SCHEMAS="$(cd "$SCHEMAS" && pwd)"; fi
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/clients/versions.sh
. "$root/testnet/clients/versions.sh"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require node npm
require_venv
. "$root/testnet/clients/network.sh"

cp "$root"/testnet/clients/*.* "$folder"
cd "$folder"
npm install --loglevel error --no-audit --no-fund "$ethers_package" "$viem_package" "$solc_package"
python3 -m venv python
python/bin/pip install --quiet "$web3_package"
node compile.js
node ethers.js
node viem.mjs
node development.mjs
python/bin/python web3_client.py
[ -n "${SCHEMAS:-}" ] || skip "SCHEMAS for its last check; the other checks have passed"
python/bin/pip install --quiet jsonschema==4.26.0 pyyaml==6.0.5
python/bin/python schemas.py "$SCHEMAS"

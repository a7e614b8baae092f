#!/bin/sh
# cast, forge, ethers and viem send from an account without money, on a network without fees and with listed senders.
# Needs Node.js 26 with npm, and Python 3.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/clients/versions.sh
. "$root/testnet/clients/versions.sh"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require node npm python3
set -- --free "$@"
. "$root/testnet/clients/network.sh"

cp -R "$root"/testnet/clients/suites/. "$root/testnet/clients/free.cjs" "$folder"
cd "$folder"
# Safe's contracts, which this script does not use, declare an older ethers as their peer.
npm install --loglevel error --no-audit --no-fund --legacy-peer-deps "$ethers_package" "$viem_package"
PATH="$folder/node_modules/.bin:$PATH"
KEY="$(cast keccak "an account without money")"
me="$(cast wallet address "$KEY")"
export KEY ETH_RPC_URL="$RPC"

"$SYNOD" validator set senders=listed --json --rpc "$RPC" >/dev/null
# npm's wrappers of these tools exit with 0 after a failure, so their output is checked.
cast send --private-key "$KEY" "$me" >printed 2>&1 || true
if ! grep -q "may send" printed; then
  echo "cast: an unlisted account was not refused by name: $(cat printed)" >&2
  exit 1
fi
"$SYNOD" validator allow account "$me" --deploy --json --rpc "$RPC" >/dev/null
cast send --private-key "$KEY" "$me" | grep -q '^effectiveGasPrice *0$'
echo "cast: sent at a price of 0"
forge script script/Deploy.s.sol --rpc-url "$RPC" --private-key "$KEY" --broadcast >printed 2>&1 || true
if ! grep -q "ONCHAIN EXECUTION COMPLETE & SUCCESSFUL" printed; then
  cat printed >&2
  exit 1
fi
echo "forge: deployed without money"
node free.cjs

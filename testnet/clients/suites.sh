#!/bin/sh
# cast, forge and hardhat, as their users install them, against four nodes on this machine. They deploy and use
# contracts that many people rely on: OpenZeppelin's ERC-20, ERC-721 and Governor, WETH9, Multicall3, Uniswap v2 and Safe.
# Needs Node.js 26 with npm, and Python 3. `--ordering pow` takes miners instead of a committee; network.sh has more.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require node npm python3
set -- --native-as-type-2 "$@"
. "$root/testnet/clients/network.sh"

cp -R "$root"/testnet/clients/suites/. "$folder"
cd "$folder"
PATH="$folder/node_modules/.bin:$PATH"
npm install --loglevel error --no-audit --no-fund
# The first account that Hardhat and anvil fund; its key is public.
me=0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266
KEY=0xac0974bec39a17e36ba4a6b4d238ff944bacb478cbed5efcae784d7bf4f2ff80
export KEY ETH_RPC_URL="$RPC" CI=true HARDHAT_IGNITION_CONFIRM_DEPLOYMENT=false

# Shows what a command printed only if it fails.
quietly() {
  "$@" >printed 2>&1 || {
    cat printed >&2
    exit 1
  }
}
field() { node -p "JSON.parse(require('fs').readFileSync(0, 'utf8')).$1"; }
expect() {
  if [ "$2" != "$3" ]; then
    echo "$1: expected $3, got $2" >&2
    exit 1
  fi
}

code="$(field bytecode <node_modules/@uniswap/v2-periphery/build/WETH9.json)"
WETH="$(cast send --json --private-key "$KEY" --create "0x${code#0x}" | field contractAddress)"
cast send --private-key "$KEY" "$WETH" 'deposit()' --value 3ether >/dev/null
cast send --private-key "$KEY" "$WETH" 'withdraw(uint256)' 1ether >/dev/null
expect "cast: WETH9" "$(cast call "$WETH" 'balanceOf(address)' "$me" | cast to-dec)" 2000000000000000000
expect "cast: events" "$(cast logs --json --from-block 0 --address "$WETH" | field length)" 2
export WETH
echo "cast: WETH9 as expected"
native="$("$SYNOD" wallet send --json --yes --again --rpc "$RPC" --from dev0 --to dev1 1 | field id)"
quietly cast run "$native"
echo "cast: a native transaction replayed"

quietly forge script script/Deploy.s.sol --rpc-url "$RPC" --unlocked --sender "$me" --broadcast
echo "forge: ERC-20, ERC-721 and a Governor deployed by a script"
quietly hardhat ignition deploy ignition/modules/Suite.js --network synod
echo "hardhat: the same contracts deployed by Ignition"
node use.js

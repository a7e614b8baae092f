#!/bin/sh
# viem clients follow events through `synod testnet reorg` at depths 1, 5 and 50. Needs Node.js 26 with npm, and Python 3.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/clients/versions.sh
. "$root/testnet/clients/versions.sh"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require node npm python3
unset RPC
set -- --ordering pow --mine 0 --nodes 3 --no-sync
# shellcheck source=testnet/clients/network.sh
. "$root/testnet/clients/network.sh"

cp "$root/testnet/clients/deep_reorganisations.mjs" "$folder"
cd "$folder"
npm install --loglevel error --no-audit --no-fund --prefix . "$viem_package"
node deep_reorganisations.mjs

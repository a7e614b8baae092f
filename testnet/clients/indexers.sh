#!/bin/sh
# Compares the trace_* methods with anvil's, and then indexes the same chain with Subsquid and ethereum-etl.
# Needs Node.js 26 with npm, and Python 3 with venv. The network must be new, so that its accounts match anvil's.
# ANVIL_PORT sets anvil's port (default 8600); network.sh describes the other options.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/clients/versions.sh
. "$root/testnet/clients/versions.sh"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require node npm
require_venv
. "$root/testnet/clients/network.sh"

cp -R "$root"/testnet/clients/indexers/. "$folder"
cd "$folder"
npm install --loglevel error --no-audit --no-fund --ignore-scripts --prefix . \
  "$anvil_package" "$subsquid_package" "$viem_package"
python3 -m venv python
# ethereum-etl's dependencies import pkg_resources, which newer versions of setuptools lack.
python/bin/pip install --quiet --disable-pip-version-check ethereum-etl==2.4.2 setuptools==79.0.1
# They also select parsimonious 0.8, which does not run on Python 3.11 or later.
python/bin/pip install --quiet --disable-pip-version-check --no-warn-conflicts parsimonious==0.9.0

# Start the binary itself and not npm's wrapper, so that the process id is anvil's.
anvil="$(echo node_modules/@foundry-rs/anvil-*/bin/anvil)"
chmod +x "$anvil"
ANVIL_PORT="${ANVIL_PORT:-8600}"
"$anvil" --silent --port "$ANVIL_PORT" &
anvil_pid=$!
trap 'kill "$anvil_pid" || true; end' EXIT
ANVIL="http://127.0.0.1:$ANVIL_PORT" node compare.mjs

LAST_BLOCK="$("$SYNOD" chain status --json --rpc "$RPC" | node -p 'JSON.parse(fs.readFileSync(0)).head.height')"
export LAST_BLOCK
node subsquid.cjs
# Run the module, because the launcher that pip 23.0 writes rejects the newer parsimonious.
if ! python/bin/python -m ethereumetl export_traces --start-block 0 --end-block "$LAST_BLOCK" --provider-uri "$RPC" \
  --output traces.csv >export.log 2>&1; then
  cat export.log >&2
  exit 1
fi
python3 check_export.py

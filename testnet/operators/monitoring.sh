#!/bin/sh
# Tries docs/monitoring.md: a real Prometheus beside a test network that demands tokens. Takes about five minutes, because the
# alerts wait as long as they do for an operator. Needs Prometheus and Python 3.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
command -v prometheus >/dev/null || { echo "this needs Prometheus: apt-get install prometheus" >&2; exit 2; }
promtool test rules "$root/testnet/operators/slow-alerts.yml"
unset RPC SYNOD_RPC SYNOD_RPC_TOKEN_FILE
set -- --faults "$@"
. "$root/testnet/clients/network.sh"
cd "$folder"
python3 "$root/testnet/operators/monitoring.py"

#!/bin/sh
# Tries docs/monitoring.md and docs/metrics.md: a real Prometheus beside a test network that demands tokens. Takes about five
# minutes, because the alerts wait as long as they do for an operator. Needs Prometheus and Python 3.
#
# The test evaluates every query of the rules and the dashboard. It then kills a member, breaks the quorum, fills a disk and
# makes a member Byzantine, and checks the alerts after each step. The four alerts that wait for five minutes or longer, and
# SynodHashSplit, are tested with promtool on synthetic series instead.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require prometheus promtool python3
promtool test rules "$root/testnet/operators/slow-alerts.yml"
unset RPC SYNOD_RPC SYNOD_RPC_TOKEN_FILE
set -- --faults "$@"
. "$root/testnet/clients/network.sh"
cd "$folder"
python3 "$root/testnet/operators/monitoring.py"

#!/bin/sh
# Breaks the links, hosts and clocks of real nodes under load, each node in its own network namespace. docs/testing.md
# describes the test, and --help lists its options. SYNOD names the binary; without it, the script builds one.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
main="$root/testnet/operators/outages/main.py"
# shellcheck source=testnet/operators/outages/launch.sh
. "$root/testnet/operators/outages/launch.sh"

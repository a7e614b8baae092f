#!/bin/sh
# Loads networks that have the default settings, and checks that honest nodes do not harm each other. busy/main.py
# describes the test, and --help lists its options. SYNOD names the binary; without it, the script builds one.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
main="$root/testnet/operators/busy/main.py"
# shellcheck source=testnet/operators/outages/launch.sh
. "$root/testnet/operators/outages/launch.sh"

#!/bin/sh
# Runs the block that needs the most memory on a node whose memory is capped as docs/sizing.md advises.
# BLOCK_GAS and CODE_BYTES choose other rules than the defaults. Needs Linux, Python 3, and 10 GB of free disk space.
#
# The script executes that block, replays it, and executes another. The advised formula counts the code twice, because the
# allocator may keep the memory of a replay at startup while another thread executes new blocks.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require python3
[ "$(uname)" = Linux ] || skip Linux
free_kilobytes="$(df -Pk "${TMPDIR:-/tmp}" | awk 'NR == 2 { print $4 }')"
[ "$free_kilobytes" -ge 10000000 ] || skip "10 GB of free space in ${TMPDIR:-/tmp}"
unset RPC SYNOD_RPC SYNOD_RPC_TOKEN_FILE
export BLOCK_GAS="${BLOCK_GAS:-100000000}" CODE_BYTES="${CODE_BYTES:-24576}"
set -- --ordering paxos --nodes 1 --free --no-sync --code-bytes "$CODE_BYTES" "$@"
. "$root/testnet/clients/network.sh"
python3 "$root/testnet/operators/memory.py"

#!/bin/sh
# Cuts the power of real nodes and of the wallet, each on its own ext4 image. --help lists the options.
# Needs Linux, root, Python 3.11, a C compiler, mkfs.ext4 and ip.
# SYNOD names the binary, and SYNOD_0_4 the binary of release 0.4.0. The script builds those that are not named.
#
# A killed process leaves its writes in the page cache, so a soak cannot notice a missing fsync. This test instead shuts an
# image's file system down without flushing it, after verifying that the target is its own image. To run one scenario and
# list its cuts: testnet/operators/power.sh votes --seed 7 --ordering zab --verbose
#
# The power is first cut directly after an acknowledgement, which counts the operation's syncs. The operation is then
# repeated with a cut just before and just after each sync, at which a preloaded library stalls the syncing thread. Except in
# mempool and pruning, each moment is visited with and without a commit of the file system's metadata. A scenario with many
# syncs, such as rejoin, takes over ten minutes; --rounds shortens it.
#
# The seed orders the cuts, and makes some of them hit all four members and the wallet at once. A failure prints its cuts and
# its replay command. The seed does not control thread scheduling, so a repeated operation can have fewer syncs. The summary
# counts the cuts that were missed for that reason, and a scenario fails if none of its cuts has hit a sync.
#
# - payments, list: after wallet send or wallet pay, the repeated command pays each recipient exactly once.
# - migration: after the first use of a wallet of release 0.4.0, no payment of either release is repeated.
# - mempool: every submission is executed, including duplicates after gossip, during a sync and after a kill.
# - votes: a payment that is being ordered and executed is made exactly once.
# - key, plain-key: after a replacement, the member votes with the new key, and keeps the old key.
# - rejoin: after the creation and first use of a new vote journal, the member votes again.
# - change-file: validator sign loses no signature.
# - pruning: after snapshots, compactions and removals, the kept blocks and state match a peer's, and the index can be
#   rebuilt.
# - unsynced-wallet, unsynced-votes, unsynced-blocks, unsynced-mempool: these drop the syncs of the payment journal, the vote
#   journal, the block log or pool.log, and pass only if the test detects that.
#
# After a cut, each affected node restarts while its peers are paused, so that they cannot replace lost data. The node must
# have each block that it reported as final, the transactions that it acknowledged, and all writes to its vote journal except
# the last. When the peers resume, no node may find evidence of a contradicted vote.
#
# The test does not cover proof of work, torn sectors or reordered writes. It can miss an omitted directory sync, because on
# ext4 a later sync of another file makes earlier renames durable. It does not observe the network, so only the simulator and
# the exhaustive searches check that a vote is sent after its sync.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
# Prints the path of the binary $2, which the variable $1 names.
binary() {
  command -v "$2" || {
    echo "$1=$2 is not a program: correct the variable, or unset it to build the binary" >&2
    exit 2
  }
}
require cc ip mkfs.ext4 python3 unshare
[ "$(id -u)" = 0 ] || skip "root, to mount disk images"
[ -e /dev/loop-control ] || skip "Linux with loop devices"
unshare --mount --net --pid --fork --mount-proc true || skip "the right to create namespaces"

# Check the arguments before the long builds.
SYNOD='' SYNOD_0_4='' python3 -B "$root/testnet/operators/power/main.py" --only-check-arguments "$@"
case " $* " in *" -h "* | *" --help "*) exit 0 ;; esac

if [ -n "${SYNOD_0_4:-}" ]; then
  SYNOD_0_4="$(binary SYNOD_0_4 "$SYNOD_0_4")"
else
  SYNOD_0_4="$("$root/testnet/released/build.sh" 0.4.0)"
fi
if [ -n "${SYNOD:-}" ]; then synod="$(binary SYNOD "$SYNOD")"; else . "$root/testnet/build.sh"; fi
SYNOD="$(realpath "$synod")"
SYNOD_0_4="$(realpath "$SYNOD_0_4")"
export SYNOD SYNOD_0_4

folder="$(mktemp -d)"
trap 'rm -rf "$folder"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
cd "$folder"
cc -shared -fPIC -Wall -Wextra -o syncs.so "$root/testnet/operators/power/syncs.c"

# However the test ends, its processes, mounts and loop devices end with these namespaces.
unshare --mount --propagation private --net --pid --fork --kill-child --mount-proc \
  python3 -B -u "$root/testnet/operators/power/main.py" "$@"

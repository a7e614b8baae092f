#!/bin/sh
# Lives through a week of friends who mine on their laptops, with the real commands and clocks that skip ahead. Takes about
# three minutes of CPU time. Needs Linux namespaces, iproute2, a C compiler and Python 3. SYNOD names the binary; without
# it, the script builds one. `--seed N` chooses the gaps between the blocks. week/main.py tells the story.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require cc ip python3 unshare
# The commands use their default ports. The process namespace ends every node with the test.
isolated() {
  unshare --map-root-user --net --pid --fork --kill-child --mount-proc "$@"
}
isolated ip link set lo up || skip "the right to create namespaces"
if [ -z "${SYNOD:-}" ]; then
  cargo build --locked --manifest-path "$root/Cargo.toml" --bin synod
  SYNOD="${CARGO_TARGET_DIR:-$root/target}/debug/synod"
fi
SYNOD="$(realpath "$SYNOD")"
export SYNOD
folder="$(mktemp -d)"
trap 'rm -rf "$folder"' EXIT
cd "$folder"

cc -O2 -shared -fPIC -o movable_clock.so "$root/cli/tests/fixtures/movable_clock.c" -ldl
isolated python3 -B "$root/testnet/operators/week/main.py" "$@"

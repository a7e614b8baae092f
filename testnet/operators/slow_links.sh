#!/bin/sh
# Tests a committee's downloads on slow links, in network namespaces that have no route out. Takes about ten minutes. Needs root,
# iproute2, curl and Python 3. SYNOD names the binary; without it, the script builds one.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require curl ip nsenter python3 tc unshare
unshare --net --pid --fork --mount-proc true || skip "root, to create namespaces"
if [ -z "${SYNOD:-}" ]; then
  cargo build --locked --manifest-path "$root/Cargo.toml" --bin synod
  SYNOD="${CARGO_TARGET_DIR:-$root/target}/debug/synod"
fi
SYNOD="$(realpath "$SYNOD")"
export SYNOD
folder="$(mktemp -d)"
trap 'rm -rf "$folder"' EXIT
cd "$folder"

# The process namespace ends every node with the test.
unshare --net --pid --fork --kill-child --mount-proc python3 -B "$root/testnet/operators/slow_links.py" "$@"

#!/bin/sh
# Tests port mapping with real routers: miniupnpd and nftables in network namespaces that have no route out. Takes about three
# minutes. Needs root and Python 3. SYNOD names the binary; without it, the script builds one.
#
# Three homes run behind their own NATs. If miniupnpd or nftables is missing, the script unpacks Debian's packages.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require ip nsenter python3 unshare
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

if ! command -v miniupnpd >/dev/null || ! command -v nft >/dev/null; then
  require apt-get dpkg
  # Installing miniupnpd would start it as a service on this machine's own network, so the packages are only unpacked.
  apt-get install --simulate --no-install-recommends miniupnpd-nftables nftables | awk '$1 == "Inst" { print $2 }' |
    xargs apt-get download -q || skip "miniupnpd and nftables, or Debian's packages of them"
  for package in *.deb; do dpkg -x "$package" tools; done
  PATH="$folder/tools/usr/sbin:$PATH"
  LD_LIBRARY_PATH="$(find "$folder/tools" -type d -name '*-linux-gnu*' | paste -sd:)"
  export LD_LIBRARY_PATH
fi

# The process namespace ends every node and router with the test.
unshare --net --pid --fork --kill-child --mount-proc python3 "$root/testnet/operators/homes.py" "$@"

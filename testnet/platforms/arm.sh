#!/usr/bin/env bash
# Builds synod for ARM Linux, and runs it under qemu beside a native build. The script checks that
# - a native node accepts the blocks of the ARM miner,
# - two ARM members and two native members form one committee, and compute the same blocks, and
# - both engines of the EVM pass the official state tests.
# Emulation says nothing about speed, and does not reproduce ARM's weaker memory ordering.
#
# On Debian, install qemu-user, gcc-aarch64-linux-gnu and libc6-dev-arm64-cross, and run
# `rustup target add aarch64-unknown-linux-gnu`. A toolchain without that target can use its component rust-src instead.
# SYNOD names the native binary. The script builds it if the variable is unset.
set -euo pipefail
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
triple=aarch64-unknown-linux-gnu
require aarch64-linux-gnu-gcc python3 qemu-aarch64

build=(cargo build --locked --bin synod --target "$triple")
if [ ! -d "$(rustc --print target-libdir --target "$triple")" ]; then
  [ -d "$(rustc --print sysroot)/lib/rustlib/src" ] || skip "a standard library (rustup target add $triple)"
  build=(env RUSTC_BOOTSTRAP=1 "${build[@]}" -Zbuild-std)
fi
(cd "$root" && CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc "${build[@]}")
arm_binary="$(cd "$root" && realpath "${CARGO_TARGET_DIR:-target}/$triple/debug/synod")"
if [ -n "${SYNOD:-}" ]; then
  synod="$(realpath "$(command -v "$SYNOD")")"
else
  # shellcheck source=testnet/build.sh
  . "$root/testnet/build.sh"
fi

export QEMU_LD_PREFIX="${QEMU_LD_PREFIX:-/usr/aarch64-linux-gnu}" SYNOD_MINE_PRIORITY=normal
SYNOD_HOME="$(mktemp -d)"
export SYNOD_HOME
unset SYNOD_RPC
trap '"$synod" testnet down --kill >/dev/null 2>&1 || true; rm -rf "$SYNOD_HOME"' EXIT

arm() {
  qemu-aarch64 "$arm_binary" "$@"
}

rpc() {
  python3 -c 'import json, sys; print(json.load(sys.stdin)["nodes"][int(sys.argv[1])]["rpc"])' "$1" \
    <"$SYNOD_HOME/testnet/endpoints.json"
}

# Waits up to five minutes for a member's probe to pass.
await_probe() {
  local probe=("$synod" node --config "$SYNOD_HOME/testnet/node$1/node.toml" --probe "$2")
  for _ in $(seq 300); do
    if "${probe[@]}" >/dev/null 2>&1; then return; fi
    sleep 1
  done
  "${probe[@]}"
}

echo "== a native node accepts the blocks of an ARM miner"
"$synod" testnet up --ordering pow --nodes 1 --mine 0 >/dev/null
timeout 300 qemu-aarch64 "$arm_binary" mine --to dev0 --blocks 3
"$synod" chain block 3
"$synod" testnet reset --only

echo "== two native and two ARM members form a committee, so that each certificate needs both kinds"
"$synod" testnet up >/dev/null
for member in 2 3; do
  await_probe "$member" to-stop
  "$synod" testnet stop "$member"
  arm node --config "$SYNOD_HOME/testnet/node$member/node.toml" --log-file "$SYNOD_HOME/arm$member.log" &
  await_probe "$member" voting
done
arm wallet send --from dev0 --to dev1 12.5 --checked --rpc "$(rpc 0)"
"$synod" contract deploy "$root/vm/contracts/out/Token.json" --args Gold GLD 1000 --from dev1 --rpc "$(rpc 2)"
"$synod" contract send token transfer dev2 12e18 --from dev1 --rpc "$(rpc 2)"
"$synod" chain audit node0 node2
"$synod" chain audit node1 node3
"$synod" testnet down

echo "== the EVM's official tests"
[ -n "${SYNOD_VECTORS:-}" ] || skip "SYNOD_VECTORS for its last part; the other parts have passed"
for fork in cancun osaka; do
  arm vm test "$SYNOD_VECTORS/evm" --fork "$fork"
  arm vm test "$SYNOD_VECTORS/evm" --fork "$fork" --translate
done
echo "passed: ARM Linux under qemu"

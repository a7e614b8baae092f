#!/bin/sh
# Cuts the power of real nodes and of the wallet, each on its own ext4 image. docs/internals/testing.md describes the test, and --help
# lists its options. Needs Linux, root, Python 3.11, a C compiler, mkfs.ext4 and ip.
# SYNOD names the binary, and SYNOD_0_4 the binary of release 0.4.0. The script builds those that are not named.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
skip() {
  echo "skipped: the power loss test needs $1"
  exit 77
}
# Prints the path of the binary $2, which the variable $1 names.
binary() {
  command -v "$2" || {
    echo "$1=$2 is not a program: correct the variable, or unset it to build the binary" >&2
    exit 2
  }
}
[ "$(id -u)" = 0 ] || skip "root, to mount disk images"
[ -e /dev/loop-control ] || skip "Linux with loop devices"
unshare --mount --net --pid --fork --mount-proc true || skip "the right to create namespaces"

# Check the arguments before the long builds.
SYNOD='' SYNOD_0_4='' python3 -B "$root/testnet/operators/power/main.py" --only-check-arguments "$@"
case " $* " in *" -h "* | *" --help "*) exit 0 ;; esac

if [ -n "${SYNOD:-}" ]; then synod="$(binary SYNOD "$SYNOD")"; else . "$root/testnet/build.sh"; fi
if [ -z "${SYNOD_0_4:-}" ]; then
  release="$root/target/4b2b94d"
  mkdir -p "$release"
  git -C "$root" archive 4b2b94d | tar -x -C "$release"
  (cd "$release" && cargo build --locked --target-dir target --bin synod)
  SYNOD_0_4="$release/target/debug/synod"
else
  SYNOD_0_4="$(binary SYNOD_0_4 "$SYNOD_0_4")"
fi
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

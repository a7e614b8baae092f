#!/bin/sh
# Measures how long a censoring leader delays a payment, and checks the bounds of docs/attacks.md. censorship.py describes
# the test, and --help lists its options. SYNOD names the binary; without it, the script builds one.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
skip() {
  echo "skipped: the test needs $1"
  exit 77
}
command -v ip >/dev/null || skip "the program ip"
python3 -c 'import cryptography' 2>/dev/null || skip "Python 3 with the package cryptography"

main="$root/testnet/operators/censorship.py"
export PYTHONPATH="$root/testnet/operators/outages"
# Check the arguments before the long build.
SYNOD='' python3 -B "$main" --only-check-arguments "$@"
case " $* " in *" -h "* | *" --help "*) exit 0 ;; esac
unshare --net --pid --fork --mount-proc true || skip "root, to create namespaces"

if [ -z "${SYNOD:-}" ]; then
  # shellcheck source=testnet/build.sh
  . "$root/testnet/build.sh"
elif ! synod="$(command -v "$SYNOD")"; then
  echo "SYNOD=$SYNOD is not a program: correct the variable, or unset it to build the binary" >&2
  exit 2
fi
SYNOD="$(realpath "$synod")"
export SYNOD
unset SYNOD_RPC SYNOD_RPC_TOKEN_FILE

folder="$(mktemp -d)"
cd "$folder"
# The process namespace ends every node with the test.
status=0
unshare --net --pid --fork --kill-child --mount-proc python3 -B -u "$main" "$@" || status=$?
case $status in
  0 | 77) rm -rf "$folder" ;;
  *) echo "the nodes' logs and data are in $folder" >&2 ;;
esac
exit "$status"

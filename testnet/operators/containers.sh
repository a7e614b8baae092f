#!/bin/sh
# Tests the Compose file and the Kubernetes manifests without a container runtime. docs/container.md describes the test.
# SYNOD names the binary; without it, the script builds one.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
skip() {
  echo "skipped: the test of the deployments needs $1"
  exit 77
}

[ $# -gt 0 ] || set -- compose committee member
tools="python3 ip nft unshare nsenter setpriv bwrap openssl zsh"
for deployment in "$@"; do
  case $deployment in
    compose) tools="$tools docker-compose" ;;
    committee | member) tools="$tools kubectl etcd kube-apiserver kube-controller-manager" ;;
    *)
      echo "usage: testnet/operators/containers.sh [compose] [committee] [member]" >&2
      exit 2
      ;;
  esac
done
for tool in $tools; do
  command -v "$tool" >/dev/null || skip "the program $tool"
done
python3 -c 'import cryptography' 2>/dev/null || skip "the Python package cryptography"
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
export PYTHONPATH="$root/testnet/operators/outages${PYTHONPATH:+:$PYTHONPATH}"

for deployment in "$@"; do
  folder="$(mktemp -d)"
  # The namespaces have no link to this machine's network. However the test ends, its processes end with them.
  if ! env -C "$folder" unshare --net --pid --fork --kill-child --mount-proc \
    python3 -B -u "$root/testnet/operators/containers/main.py" "$deployment"; then
    echo "the logs and the volumes are in $folder" >&2
    exit 1
  fi
  rm -rf "$folder"
done

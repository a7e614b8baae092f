#!/bin/sh
# Runs the shell blocks of docs/container.md, compose.md, kubernetes.md, kubernetes-member.md and volumes.md.
# containers/scenarios.py says what must hold. The parts:
#
#   backup     runs backup.sh after a rollback, without containers
#   compose    packages the binary, and runs the image and the Compose file under a private Docker engine
#   source     builds the image from source under that engine, and runs it; this part compiles a release build
#   committee  runs the Kubernetes manifests for four members
#   member     runs the Kubernetes manifests for one member of a consortium
#
# No image is pulled: containers/images.py makes the base and the builder from Debian's packages and this machine's Rust.
#
# The cluster has a real control plane, CoreDNS, and five kubelets with containerd, each in its own namespaces. Volumes are
# directories, and Services are TCP relays, so no part covers storage drivers, kube-proxy or load balancers. Nor does any
# cover SELinux, Podman, or macOS's bash 3.2.
#
# SYNOD names the binary; without it, the script builds one. SYNOD_IMAGE_CACHE names the directory that keeps the Debian
# systems between runs (default target/containers). CNI_PATH names the directory of the network plugins (default
# /usr/lib/cni). The exit code is 77 if a part cannot run here and none has failed.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
cache="$(realpath -m "${SYNOD_IMAGE_CACHE:-$root/target/containers}")"
status=0

skip() {
  echo "skipped: the part $part of the test of the deployments needs $1"
  status=77
  return 1
}

require() {
  for tool in "$@"; do
    command -v "$tool" >/dev/null || skip "the program $tool" || return
  done
}

# usage: require_debian NAME [FLAG...]
require_debian() {
  system="$cache/$1"
  shift
  [ ! -f "$system.tar" ] || return 0
  require debootstrap || return
  echo "installing Debian for an image; the log is $system.log"
  mkdir -p "$cache"
  rm -rf --one-file-system "$system"
  if ! unshare --mount debootstrap --variant=minbase "$@" bookworm "$system" >"$system.log" 2>&1; then
    tail -n 20 "$system.log" >&2
    skip "Debian's packages" || return
  fi
  tar -C "$system" --exclude='*.deb' -cf "$system.partial" . && mv "$system.partial" "$system.tar" || exit
  rm -rf --one-file-system "$system"
}

can_run() {
  require python3 ip nft unshare nsenter openssl zsh || return
  python3 -c 'import cryptography' 2>/dev/null || skip "the Python package cryptography" || return
  unshare --net --pid --fork --mount-proc true || skip "root, to create namespaces" || return
  case $part in
    backup) ;;
    compose) require docker dockerd tini git && require_debian base ;;
    source)
      require docker dockerd tini cargo rustc git || return
      require_debian base && require_debian builder --include=gcc,libc6-dev,git
      ;;
    *)
      require kubectl etcd kube-apiserver kube-controller-manager kube-scheduler coredns kubelet containerd ctr runc || return
      require "${CNI_PATH:-/usr/lib/cni}/ptp" docker dockerd tini git && require_debian base
      ;;
  esac
}

find_binary() {
  if [ -z "${SYNOD:-}" ]; then
    # shellcheck source=testnet/build.sh
    . "$root/testnet/build.sh"
  elif ! synod="$(command -v "$SYNOD")"; then
    echo "SYNOD=$SYNOD is not a program: correct the variable, or unset it to build the binary" >&2
    exit 2
  fi
  SYNOD="$(realpath "$synod")"
  export SYNOD
}

run_part() {
  folder="$(mktemp -d -t synod-containers.XXXXXXXX)"
  if [ "$part" = source ]; then
    (cd "$root" && cargo vendor --quiet --locked "$folder/crates" >/dev/null)
  fi
  # The namespaces have no link to this machine's network. However the test ends, its processes end with them.
  code=0
  env -C "$folder" SYNOD_IMAGE_CACHE="$cache" PYTHONPATH="$root/testnet/operators/outages${PYTHONPATH:+:$PYTHONPATH}" \
    unshare --net --pid --uts --ipc --fork --kill-child --mount-proc \
    python3 -B -u "$root/testnet/operators/containers/main.py" "$part" || code=$?
  # The control groups of the engine and the kubelets have the folder's name, and outlive the namespaces.
  find /sys/fs/cgroup -depth -type d -path "*/${folder##*/}*" -delete 2>/dev/null || true
  case $code in
    0) ;;
    77) status=77 ;;
    *)
      echo "the logs and the volumes are in $folder" >&2
      exit 1
      ;;
  esac
  rm -rf "$folder"
}

[ $# -gt 0 ] || set -- backup compose committee member source
for part in "$@"; do
  case $part in
    backup | compose | committee | member | source) ;;
    *)
      echo "usage: testnet/operators/containers.sh [backup] [compose] [committee] [member] [source]" >&2
      exit 2
      ;;
  esac
done
for part in "$@"; do
  if can_run; then
    find_binary
    run_part
  fi
done
exit "$status"

#!/bin/sh
# Builds a release of releases.txt from the clone's history, and prints the binary's absolute path.
#
# The binary is kept in released/COMMIT under the target directory, so each release is built once. Its sources and
# intermediate files are removed, because they take gigabytes.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"

releases() {
  awk 'NF && !/^#/' "$root/testnet/released/releases.txt"
}

usage() {
  echo "usage: $0 RELEASE" >&2
  echo "  RELEASE is one of: $(releases | awk '{ printf "%s, ", $1 }')previous (the last of these)." >&2
  exit 2
}

[ $# -eq 1 ] || usage
release=$1
if [ "$release" = previous ]; then release="$(releases | awk '{ name = $1 } END { print name }')"; fi
commit="$(releases | awk -v name="$release" '$1 == name { print $3 }')"
[ -n "$commit" ] || usage

target="${CARGO_TARGET_DIR:-target}"
case "$target" in /*) ;; *) target="$root/$target" ;; esac
folder="$target/released/$commit"

if [ ! -x "$folder/synod" ]; then
  require_commit "$commit"
  require cargo
  echo "building the release $release; this takes about 15 minutes on two cores" >&2
  mkdir -p "$folder/source"
  git -C "$root" archive --output "$folder/source/sources.tar" "$commit"
  (
    cd "$folder/source"
    tar -xf sources.tar
    # --target-dir overrides CARGO_TARGET_DIR, where this build would replace the current binary.
    cargo build --locked --release --target-dir target --bin synod >&2
  )
  mv "$folder/source/target/release/synod" "$folder/synod"
  rm -rf "$folder/source"
fi
echo "$folder/synod"

#!/bin/sh
# Records the checked-out commit as a release: lists it in releases.txt, stores its networks if its data format is new, and
# marks all entries of the lists as released. After a failure, run the script again.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
cd "$root/testnet/released"

fail() {
  echo "$1" >&2
  exit 2
}

version="$(sed -n 's/^version = "\(.*\)"$/\1/p' "$root/Cargo.toml")"
commit="$(git rev-parse HEAD)"
previous_format="$(awk -v version="$version" 'NF && !/^#/ && $1 != version { format = $2 } END { print format }' releases.txt)"
next_format=$((previous_format + 1))
if [ $# -ne 1 ] || { [ "$1" != "$previous_format" ] && [ "$1" != "$next_format" ]; }; then
  fail "usage: $0 FORMAT
  FORMAT is $next_format if $version stores anything that the previous release did not, and otherwise $previous_format."
fi
format=$1
require git python3 fallocate
tar --version | grep -q GNU || skip "GNU tar"

if ! grep -qxF "$version $format $commit" releases.txt; then
  if awk '{ print $1 }' releases.txt | grep -qxF "$version"; then
    fail "releases.txt already has $version, with another commit or format.
  For a new release, raise the version in Cargo.toml. To correct an uncommitted recording, first run:
  git restore testnet/released && git clean -d --force testnet/released/stored"
  fi
  [ -z "$(git status --porcelain)" ] || fail "the release is built from the last commit, so commit or remove your changes first"
  echo "$version $format $commit" >>releases.txt
fi

if [ "$format" = "$next_format" ]; then
  binary="$(./build.sh "$version")"
  echo "storing the networks of format $format; this takes about two minutes" >&2
  python3 -B store.py "$binary" "$format" "stored/format-$format"
fi
sed -i 's/  (unreleased)$//' lists/*.txt
echo "recorded $version; run \`cargo test -p synod-cli --test it released::\`, and commit testnet/released"

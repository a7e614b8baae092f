#!/bin/sh
# Records a commit as a release: lists it in releases.txt, stores its networks if its data format is new, and marks the entries
# that its lists have as released. After a failure, run the script again.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
cd "$root/testnet/released"

fail() {
  echo "$1" >&2
  exit 2
}

# Marks the entries that the list $1 has at the release's commit as released, even those that were removed since. Entries
# that were added since stay unreleased.
release_entries() {
  git cat-file -e "$commit:./$1" 2>/dev/null || return 0
  entries="$(git show "$commit:./$1" | sed 's/  (unreleased)$//' | cat - "$1" |
    awk '{ entry = $0; sub(/  \(unreleased\)$/, "", entry) } !seen[entry]++' | LC_ALL=C sort)"
  printf '%s\n' "$entries" >"$1"
}

require git python3 fallocate
commit="$(git rev-parse --quiet --verify "${2:-HEAD}^{commit}")" || fail "this clone has no commit ${2:-HEAD}"
version="$(git show "$commit:Cargo.toml" | sed -n 's/^version = "\(.*\)"$/\1/p')"
previous_format="$(awk -v version="$version" 'NF && !/^#/ && $1 != version { format = $2 } END { print format }' releases.txt)"
next_format=$((previous_format + 1))
if [ $# -lt 1 ] || [ $# -gt 2 ] || { [ "$1" != "$previous_format" ] && [ "$1" != "$next_format" ]; }; then
  fail "usage: $0 FORMAT [COMMIT]
  FORMAT is $next_format if $version stores anything that the previous release did not, and otherwise $previous_format.
  COMMIT is the release's commit or tag, by default HEAD."
fi
format=$1
tar --version | grep -q GNU || skip "GNU tar"

if ! grep -qxF "$version $format $commit" releases.txt; then
  if awk '{ print $1 }' releases.txt | grep -qxF "$version"; then
    fail "releases.txt already has $version, with another commit or format.
  For a new release, raise the version in Cargo.toml. To correct an uncommitted recording, first run:
  git restore testnet/released && git clean -d --force testnet/released/stored"
  fi
  if [ $# -eq 1 ] && [ -n "$(git status --porcelain)" ]; then
    fail "the release is built from the last commit, so commit or remove your changes first, or name the commit"
  fi
  echo "$version $format $commit" >>releases.txt
fi

if [ "$format" = "$next_format" ]; then
  binary="$(./build.sh "$version")"
  echo "storing the networks of format $format; this takes about two minutes" >&2
  python3 -B store.py "$binary" "$format" "stored/format-$format"
fi
for list in lists/*.txt; do release_entries "$list"; done
echo "recorded $version; run \`cargo test -p synod-cli --test it released::\`, and commit testnet/released"

#!/usr/bin/env bash
# Attaches the archives of cli/release/pack.sh and their checksums to a draft release on GitHub. A second run replaces the
# draft's files. A published release is never changed, because users may have recorded its checksums.
#
# This script runs with a token that may write to the repository, so it must not execute anything from the archives.
set -euo pipefail
shopt -s nullglob
if [ $# -ne 2 ]; then
  echo "usage: .ci/draft-release.sh TAG FOLDER" >&2
  echo "  TAG is pushed already, and FOLDER holds the archives. Needs gh and sha256sum. GH_REPO names another repository." >&2
  exit 2
fi
tag=$1
folder=$2

fail() {
  echo "$1" >&2
  exit 1
}

[[ $tag =~ ^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$ ]] || fail "$tag is not a version tag: use the form v1.2.3"
version=${tag#v}

files=()
for archive in "$folder"/*.tar.gz; do
  name=$(basename "$archive" .tar.gz)
  # pack.sh names an archive synod-VERSION-MACHINE-SYSTEM, with the version that its binary reports.
  if [ "${name%-*-*}" != "synod-$version" ]; then
    fail "$archive does not have the version of the tag $tag: tag a commit whose Cargo.toml has the version $version"
  fi
  if [ "$(cd "$folder" && sha256sum "$name.tar.gz")" != "$(cat "$archive.sha256")" ]; then
    fail "$archive does not match its checksum file: pack it again"
  fi
  files+=("$archive" "$archive.sha256")
done
[ ${#files[@]} -gt 0 ] || fail "$folder has no archives: create them with cli/release/pack.sh"

# `gh release view` fails both for a missing release and for a network error. Confusing the two would create a second draft.
is_draft=$(gh release list --limit 1000 --json tagName,isDraft --jq ".[] | select(.tagName == \"$tag\") | .isDraft")
case $is_draft in
  "") gh release create "$tag" --draft --verify-tag --title "Synod $version" --notes "CHANGELOG.md lists the changes." ;;
  true) echo "replacing the files of the draft $tag" ;;
  false) fail "the release $tag is published already, so its files were not replaced: release a new version instead" ;;
  *) fail "several releases have the tag $tag: delete the extra drafts, and run this script again" ;;
esac
gh release upload "$tag" --clobber "${files[@]}"

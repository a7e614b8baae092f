#!/usr/bin/env bash
# Copies the chain from one member to backup/: the genesis, and one archive for the new blocks of each run.
# An archive gets its name only after it has been verified, and is never replaced, so a failed run loses nothing.
# Each archive also repeats the last block of the previous one, which shows that the member still has the same chain.
set -euo pipefail
cd "$(dirname "$0")"
usage() {
  echo "usage: backup.sh compose|kubernetes [MEMBER]" >&2
  echo "  Adds the blocks that backup/ lacks, from MEMBER (default synod-0). The member may keep running." >&2
  exit 2
}
[[ $# -le 2 && " $*" != *" -"* ]] || usage
# shellcheck source=cli/release/deploy/platforms/select.sh
. platforms/select.sh
member=${2:-synod-0}
download=backup/download.$$

main() {
  local previous first report last
  command -v synod > /dev/null || fail "the synod CLI verifies the backup, but is not on the PATH: install it"
  require_member "$member"
  prepare_member "$member"
  mkdir -p backup
  trap 'rm -f "$download"' EXIT
  copy_genesis

  previous=$(last_linked_archive)
  first=$(($(last_height_of "$previous") + 1))
  export_chain blocks "$((first > 1 ? first - 1 : 1))"
  report=$(synod chain check "$download" --genesis backup/genesis.json --json) ||
    fail "the blocks from $member did not pass their check, so they were not saved: $report"
  last=$(json_field last "$report")
  require_same_chain "$previous" "$report"
  if [ "$last" -lt "$first" ]; then
    echo "$member has no block after $((first - 1)), so nothing was added to $PWD/backup"
    return
  fi
  save "backup/blocks-$first-to-$last.synod"
  echo "$PWD/backup has the blocks up to $last; copy it to another machine"
}

copy_genesis() {
  export_chain genesis
  if [ ! -e backup/genesis.json ]; then
    save backup/genesis.json
  elif ! cmp -s "$download" backup/genesis.json; then
    fail "backup/ belongs to another network than $member. Move it away if you want to back up this network"
  fi
}

# Follows the archives from block 1 on, so that the blocks of a deleted archive are exported again.
last_linked_archive() {
  local height=1 archives archive=
  while archives=(backup/blocks-"$height"-to-*.synod) && [ -f "${archives[0]}" ]; do
    archive=${archives[0]}
    height=$(($(last_height_of "$archive") + 1))
  done
  echo "$archive"
}

# Prints the last height in an archive's name, or 0 if the name is empty.
last_height_of() {
  local last=${1##*-to-}
  last=${last%.synod}
  echo "${last:-0}"
}

# usage: require_same_chain PREVIOUS_ARCHIVE REPORT_OF_THE_DOWNLOAD
require_same_chain() {
  [ -n "$1" ] || return 0
  local saved saved_hash
  saved=$(synod chain check "$1" --genesis backup/genesis.json --json) ||
    fail "$1 did not pass its check. Move it away, and run this again to export its blocks again: $saved"
  saved_hash=$(json_field last_hash "$saved")
  [ -n "$saved_hash" ] || fail "the synod CLI is too old to compare the archives: update it"
  [ "$(json_field first_hash "$2")" = "$saved_hash" ] ||
    fail "the last block of $1 is not on the chain of $member, so nothing was saved. If $member is catching up, try again" \
      "later. If the chain was rolled back, move backup/ to a safe place, and run this again to begin a new backup"
}

# usage: json_field NAME JSON
json_field() {
  sed -n 's/.*"'"$1"'": *"\{0,1\}\([0-9a-z]*\).*/\1/p' <<< "$2"
}

export_chain() {
  run_script "$member" export-chain.sh "$@" < /dev/null > "$download" ||
    fail "$member could not export its chain. Repair the cause above, or name another member"
}

save() {
  sync
  mv "$download" "$1"
}

main

#!/usr/bin/env bash
# Copies the chain from one member to backup/: the genesis, and one archive for the new blocks of each run.
# An archive gets its name only after it has been verified, and is never replaced, so a failed run loses nothing.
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
  local first report last
  command -v synod > /dev/null || fail "the synod CLI verifies the backup, but is not on the PATH: install it"
  require_member "$member"
  prepare_member "$member"
  mkdir -p backup
  trap 'rm -f "$download"' EXIT
  copy_genesis

  first=$(first_missing_block)
  export_chain blocks "$first"
  report=$(synod chain check "$download" --genesis backup/genesis.json --json) ||
    fail "the blocks from $member did not pass their check, so they were not saved: $report"
  last=$(sed -n 's/.*"last": *\([0-9][0-9]*\).*/\1/p' <<< "$report")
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
first_missing_block() {
  local height=1 archives last
  while archives=(backup/blocks-"$height"-to-*.synod) && [ -f "${archives[0]}" ]; do
    last=${archives[0]##*-to-}
    height=$((${last%.synod} + 1))
  done
  echo "$height"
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

#!/bin/sh
# The steps of founding, on one member's volume. Only an operator runs them, and never a container's startup.
# The steps work in /data/founding, where no node runs, so the member cannot vote before `finish`.
set -eu
# shellcheck source=cli/release/deploy/scripts/volume.sh
. /scripts/volume.sh

usage() {
  cat >&2 <<'END'
usage: founding.sh STEP [FLAG...]
  check    fails unless the volume is empty
  keys     generates the keys and the vote journal, and prints the public key and the peer id
  create   creates a genesis with the given flags of `synod init`, and prints it
  inherit  does the same, and reads the file for `--state` from standard input
  join     reads a genesis from standard input; takes flags of `synod init`
  finish   lets the node start
  discard  deletes the keys of an unfinished founding
END
  exit 2
}

require_empty_volume() {
  entries=$(volume_entries)
  [ -z "$entries" ] || fail "founding needs an empty volume, but this one holds '$entries'; see docs/volumes.md"
}

require_keys() {
  [ -s /data/founding/validator.key ] || fail "no founding is in progress on this volume; its first step is 'keys'"
}

[ $# -gt 0 ] || usage
step=$1
shift
case $step in
  check)
    require_empty_volume
    ;;
  keys)
    require_empty_volume
    # If two foundings run at once, mkdir fails for the second.
    mkdir -m 700 /data/founding
    if ! synod validator key /data/founding --json; then
      rm -r /data/founding
      exit 1
    fi
    ;;
  create)
    require_keys
    synod init /data/founding "$@" > /dev/null
    cat /data/founding/genesis.json
    ;;
  inherit)
    require_keys
    cat > /tmp/state.json
    synod init /data/founding --state /tmp/state.json "$@" > /dev/null
    cat /data/founding/genesis.json
    ;;
  join)
    require_keys
    cat > /tmp/genesis.json
    synod init /data/founding --genesis /tmp/genesis.json "$@" > /dev/null
    ;;
  finish)
    require_keys
    activate /data/founding
    ;;
  discard)
    rm -rf /data/founding
    ;;
  *)
    usage
    ;;
esac

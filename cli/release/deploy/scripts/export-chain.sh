#!/bin/sh
# usage: export-chain.sh genesis | blocks FIRST
#
# Writes the genesis, or an archive of the blocks from height FIRST on, to standard output. The node may keep running.
set -eu
# shellcheck source=cli/release/deploy/scripts/volume.sh
. /scripts/volume.sh

[ -s /data/node/genesis.json ] || fail "the volume has no chain to copy; see docs/volumes.md"
if [ "$1" = genesis ]; then
  exec cat /data/node/genesis.json
fi

# Under Compose, /tmp counts towards the memory limit, so the archive is written to the volume. The lock keeps a
# second export out, and the fixed name lets this export remove the file of one that was killed.
archive=/data/export.synod
exec 9< /data/node/genesis.json
flock --nonblock 9 || fail "another backup is reading this volume; wait until it has finished"
rm -f "$archive"
trap 'rm -f "$archive"' EXIT
synod chain export /data/node "$archive" --from "$2" > /dev/null
cat "$archive"

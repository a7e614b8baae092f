#!/bin/sh
# Writes the member's key archive to standard output: its encrypted keys, its settings and the genesis.
set -eu
# shellcheck source=cli/release/deploy/scripts/volume.sh
. /scripts/volume.sh

[ -s /data/node/validator.key ] || fail "the volume has no validator key to copy; see docs/volumes.md"
cd /data/node
archived_files | tar -czf - --files-from -

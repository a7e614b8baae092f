#!/bin/sh
# usage: restore-keys.sh ARCHIVE
#
# Restores a member's keys and settings if its volume is empty. The member gets no vote journal, so it follows the chain
# without voting until `synod validator rejoin`.
set -eu
# shellcheck source=cli/release/deploy/scripts/volume.sh
. /scripts/volume.sh
archive=$1

# An interrupted restore leaves this directory behind, and is repeated.
rm -rf /data/restoring
entries=$(volume_entries)
if [ -n "$entries" ] || [ ! -s "$archive" ]; then
  exit 0
fi

umask 077
mkdir -p /data/restoring/unpacked
cd /data/restoring/unpacked
tar -xzf "$archive" || fail "cannot unpack $archive: replace it with your backup of this member's key archive"
# An archive that someone packed by hand may contain votes/, so take only the known files.
for file in $(archived_files); do
  mv "$file" /data/restoring
done
cd /data
rm -rf /data/restoring/unpacked
activate /data/restoring
echo "restored the keys to an empty volume; this member does not vote until you run 'synod validator rejoin'" >&2

#!/usr/bin/env bash
# Copies each member's keys and settings to secrets/keys, and on Kubernetes also to the Secret synod-keys.
#
# The keys stay on the volume, so that key rotation works as on any machine. These copies only refill an empty volume.
set -euo pipefail
cd "$(dirname "$0")"
usage() {
  echo "usage: copy-keys.sh compose|kubernetes" >&2
  exit 2
}
[ $# -eq 1 ] || usage
# shellcheck source=cli/release/deploy/platforms/select.sh
. platforms/select.sh

# Prints the checksum of the genesis in a key archive. Fails if the archive is truncated.
genesis_checksum() {
  gzip -t "$1" && tar -xzOf "$1" genesis.json | cksum
}

validator_key_checksum() {
  tar -xzOf "$1" validator.key | cksum
}

members=$(list_members)
mkdir -p secrets/keys
chmod 700 secrets
download=secrets/download.$$.tar.gz
trap 'rm -f "$download"' EXIT

for member in $members; do
  archive=secrets/keys/$member.tar.gz
  prepare_member "$member"
  run_script "$member" export-keys.sh < /dev/null > "$download"
  checksum=$(genesis_checksum "$download")
  # With the wrong kubectl context, another network's keys would replace this network's backup.
  if [ -s "$archive" ] && [ "$(genesis_checksum "$archive")" != "$checksum" ]; then
    fail "$archive is damaged, or belongs to another network than $member. Move it away if you want to replace it"
  fi
  # If the member was founded again by mistake, this archive has the only copy of the key that the committee lists.
  if [ -s "$archive" ] && [ "$(validator_key_checksum "$archive")" != "$(validator_key_checksum "$download")" ]; then
    earlier=secrets/$member.before-$(date -u +%Y%m%dT%H%M%SZ).tar.gz
    cp "$archive" "$earlier"
    echo "the validator key of $member has changed; its earlier archive is now $earlier"
  fi
  # Under Compose, the container's user reads this file. The mode of secrets/ keeps the machine's other users out.
  chmod 644 "$download"
  mv "$download" "$archive"
done
publish_keys
echo "copied the keys; back up $PWD/secrets"

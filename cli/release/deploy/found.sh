#!/usr/bin/env bash
# Founds a network, once. The script works through each member's own container:
#
# 1. It refuses to continue if any key archive exists, or if any volume is not empty or cannot be checked.
# 2. Each member generates new keys together with their vote journal, in /data/founding.
# 3. The first member creates the genesis, and the other members receive it.
# 4. Each member renames /data/founding to /data/node, which lets its node start.
# 5. copy-keys.sh saves the key archives.
#
# Founding is not a Kubernetes Job, because applying the manifests again could repeat a Job, and because a pod that
# mounts all volumes would force them into one zone.
set -euo pipefail
caller_directory=$PWD
cd "$(dirname "$0")"
usage() {
  echo "usage: found.sh compose|kubernetes --ordering ORDERING [FLAG...]" >&2
  echo "       found.sh compose|kubernetes --state FILE [FLAG...]" >&2
  echo "  Four members can use pbft, bpcon, fast-paxos or epaxos. paxos and zab need an odd number of members." >&2
  echo "  FILE comes from 'synod validator state', and is on this machine." >&2
  echo "  The other flags are those of 'synod init' for a new network, such as --alloc ADDRESS=AMOUNT." >&2
  exit 2
}
[[ $# -ge 2 && " $* " != *" --help "* && " $* " != *" -h "* ]] || usage
# shellcheck source=cli/release/deploy/platforms/select.sh
. platforms/select.sh
platform=$1
shift

state_file=
init_flags=()

# The members whose keys this run has generated. The three arrays have the same order.
names=()
public_keys=()
peer_addresses=()

main() {
  local members member
  read_flags "$@"
  members=$(list_members)
  require_no_key_archives
  for member in $members; do
    echo "checking the volume of $member"
    prepare_member "$member"
    step "$member" check || fail "the volume of $member is not known to be empty, so no volume was changed"
  done

  # No node runs before `finish`. Until then, a failure such as a mistyped flag can safely leave the volumes empty again.
  trap discard_keys EXIT
  for member in $members; do
    generate_keys "$member"
  done
  write_genesis
  trap - EXIT

  for member in $members; do
    step "$member" finish
  done
  ./copy-keys.sh "$platform" || fail "the network is founded, but its keys are not copied: run './copy-keys.sh $platform'"
  echo "founded a network of ${#names[@]} members"
}

# Separates --state from the other flags, because its file must be sent to the container.
read_flags() {
  while [ $# -gt 0 ]; do
    case $1 in
      --state)
        [ $# -ge 2 ] || usage
        shift
        use_state_file "$1"
        ;;
      --state=*) use_state_file "${1#--state=}" ;;
      *) init_flags+=("$1") ;;
    esac
    shift
  done
}

use_state_file() {
  case $1 in
    /*) state_file=$1 ;;
    *) state_file=$caller_directory/$1 ;;
  esac
  [[ -f $state_file && -r $state_file ]] || fail "cannot read $state_file: pass the file that 'synod validator state' wrote"
}

# If all volumes are lost, only the archives show that a network exists. Founding would overwrite its last keys.
require_no_key_archives() {
  local found archive
  found=$(list_published_keys)
  for archive in secrets/keys/*.tar.gz; do
    if [ -s "$archive" ]; then
      found=$archive
    fi
  done
  [ -z "$found" ] ||
    fail "a network is already founded: $found holds its keys. For a lost volume, or to start a new network, see docs/volumes.md"
}

generate_keys() {
  local report
  echo "generating the keys of $1"
  report=$(step "$1" keys)
  names+=("$1")
  public_keys+=("$(json_field key "$report")")
  peer_addresses+=("/dns4/$(peer_host "$1")/tcp/30300/p2p/$(json_field peer_id "$report")")
}

# The first member creates the genesis, and the other members receive it.
write_genesis() {
  local genesis own other node_flags member_flags
  echo "writing the genesis"
  for own in "${!names[@]}"; do
    node_flags=(--name "${names[own]}" --address "$(peer_host "${names[own]}"):30300")
    member_flags=()
    for other in "${!names[@]}"; do
      if [ "$other" != "$own" ]; then
        node_flags+=(--peer "${peer_addresses[other]}")
        member_flags+=(--member "${names[other]}=${public_keys[other]}")
      fi
    done
    if [ "$own" = 0 ]; then
      genesis=$(create_genesis "${names[own]}" "${node_flags[@]}" ${member_flags[@]+"${member_flags[@]}"})
    else
      run_script "${names[own]}" founding.sh join "${node_flags[@]}" <<< "$genesis"
    fi
  done
}

# usage: create_genesis MEMBER FLAG...
create_genesis() {
  # Under `set -u`, bash 3.2 treats an empty array as unset.
  set -- "$@" ${init_flags[@]+"${init_flags[@]}"}
  if [ -n "$state_file" ]; then
    run_script "$1" founding.sh inherit "${@:2}" < "$state_file"
  else
    step "$1" create "${@:2}"
  fi
}

discard_keys() {
  local index
  for ((index = 0; index < ${#names[@]}; index++)); do
    echo "founding failed: discarding the new keys of ${names[index]}" >&2
    step "${names[index]}" discard || true
  done
}

# usage: step MEMBER STEP [FLAG...]
step() {
  run_script "$1" founding.sh "${@:2}" < /dev/null
}

# usage: json_field NAME JSON
json_field() {
  sed -n "s/.*\"$1\": *\"\([^\"]*\)\".*/\1/p" <<< "$2"
}

main "$@"

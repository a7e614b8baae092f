# shellcheck shell=bash
# How the operator's scripts reach the members under Compose. kubernetes.sh defines the same functions, except the last two.

list_members() {
  require_own_project
  docker compose config --services | grep -E '^synod-[0-9]+$' | sort
}

peer_host() {
  echo "$1"
}

# Makes `run_script` work for a member, even before founding.
prepare_member() {
  [ -s secrets/password ] || fail "secrets/password is missing or empty: create it as docs/compose.md describes"
  chmod 700 secrets
  # Compose mounts files with their owner and mode, and the container may run as another user.
  chmod 644 secrets/password
  chmod -R a+rX scripts
  # A container starts only if all its secrets exist.
  mkdir -p secrets/keys
  touch "secrets/keys/$1.tar.gz"
}

# usage: run_script MEMBER SCRIPT [ARGUMENT...]
run_script() {
  docker compose --progress quiet run --rm -T "$1" "/scripts/$2" "${@:3}"
}

# usage: probe MEMBER KIND
probe() {
  docker compose exec -T "$1" synod node --config /data/node/node.toml --probe "$2"
}

recreate() {
  docker compose up --detach --force-recreate "$1"
}

# Compose mounts the key archives directly, so it keeps no second copy of them.
list_published_keys() {
  :
}

publish_keys() {
  :
}

# A copy of the directory may resolve to the original's project, and must not act on the original's members.
require_own_project() {
  local owner
  owner=$(recorded_directory)
  # Without an owner, Compose itself refuses to read compose.yaml, and says what to do.
  [[ -z $owner || $owner -ef . ]] ||
    fail "this directory was copied or moved from $owner. Run './project.sh new' to give a copy its own volumes, or" \
      "'./project.sh keep PROJECT' after a move"
}

# Prints the directory that owns the project, if .env records one.
recorded_directory() {
  if [ -f .env ]; then
    sed -n "s/^SYNOD_DIRECTORY='\(.*\)'$/\1/p" .env
  fi
}

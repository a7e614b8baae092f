#!/usr/bin/env bash
# Ties this directory to a Compose project, and creates and erases that project's volumes.
#
# A project belongs to one directory, which .env records as SYNOD_DIRECTORY. A copy still has the original's path there,
# so the scripts refuse to act in the copy until it has its own project. Only `erase` deletes data.
set -euo pipefail
cd "$(dirname "$0")"
usage() {
  cat >&2 <<'END'
usage: project.sh COMMAND
  new           creates empty volumes for a new or copied directory, in a project that is named after the directory
  keep PROJECT  uses the existing volumes PROJECT_data-N after a move; until 0.9.0, the project was always synod
  erase MEMBER  removes the member's container, and replaces its volume with an empty one
  erase --all   does that for all members, which ends the chain for good
END
  exit 2
}
# shellcheck source=cli/release/deploy/platforms/select.sh
. platforms/select.sh compose

main() {
  case "$# ${1:-}" in
    "1 new") new_project ;;
    "2 keep") keep_project "$2" ;;
    "2 erase") erase_volumes "$2" ;;
    *) usage ;;
  esac
}

new_project() {
  local containers other directory project volumes members member
  containers=$(list_containers)
  while read -r other directory; do
    [ ! "$directory" -ef . ] ||
      fail "this directory already runs the project $other. To keep its volumes, run './project.sh keep $other'"
  done <<< "$containers"

  # The empty file hides .env, which in a copy may name the original's project.
  project=$(SYNOD_DIRECTORY=$PWD project_name --env-file /dev/null)
  volumes=$(list_volumes "$project")
  [ -z "$volumes" ] ||
    fail "the project $project already has volumes. For another deployment, give this directory another name. If the" \
      "volumes belong to this directory, run './project.sh keep $project'"

  write_settings ""
  members=$(list_members)
  for member in $members; do
    docker volume create "$(volume_of "$project" "$member")" > /dev/null
  done
  echo "created the project $project, with empty volumes"
}

keep_project() {
  local project=$1 volumes containers other directory
  volumes=$(list_volumes "$project")
  [ -n "$volumes" ] || fail "the project $project has no volumes; 'docker volume ls' lists them as PROJECT_data-N"
  containers=$(list_containers)
  while read -r other directory; do
    if [[ $other == "$project" && -f $directory/compose.yaml && ! $directory -ef . ]]; then
      fail "the project $project runs from $directory. Run './project.sh new' to give this copy its own volumes"
    fi
  done <<< "$containers"
  # After `docker compose down`, only the copied .env still knows the original.
  directory=$(recorded_directory)
  if [[ -n $directory && -f $directory/compose.yaml && ! $directory -ef . ]]; then
    fail "this is a copy of $directory, which still exists. Give the copy another name, and run './project.sh new'." \
      "If the copy replaces that directory, delete the original first"
  fi

  write_settings "$project"
  echo "this directory now uses the volumes of the project $project"
}

erase_volumes() {
  local members project member volume
  members=$(list_members)
  if [ "$1" != --all ]; then
    require_member "$1"
    members=$1
  fi
  project=$(project_name)
  for member in $members; do
    volume=$(volume_of "$project" "$member")
    docker compose --progress quiet rm --stop --force "$member"
    docker volume rm --force "$volume" > /dev/null
    docker volume create "$volume" > /dev/null
    echo "the volume $volume is now empty"
  done
}

# usage: project_name [FLAG...]
project_name() {
  docker compose "$@" config | sed -n 's/^name: "\{0,1\}\([^"]*\).*/\1/p'
}

# usage: volume_of PROJECT MEMBER
volume_of() {
  echo "$1_data-${2#synod-}"
}

list_volumes() {
  docker volume ls --quiet | awk -v prefix="$1_data-" 'index($0, prefix) == 1'
}

# Prints the project and the directory of each container that Compose has created.
list_containers() {
  local label=com.docker.compose.project
  docker ps --all --filter "label=$label" --format "{{.Label \"$label\"}} {{.Label \"$label.working_dir\"}}"
}

# Records this directory in .env, and the project's name unless it is empty. Keeps the operator's other settings.
write_settings() {
  [[ $PWD != *"'"* ]] || fail "the path of this directory contains a quote, which .env cannot hold: move the directory"
  touch .env
  {
    awk '!/^(SYNOD_DIRECTORY|COMPOSE_PROJECT_NAME)=/' .env
    echo "SYNOD_DIRECTORY='$PWD'"
    if [ -n "$1" ]; then
      echo "COMPOSE_PROJECT_NAME=$1"
    fi
  } > .env.new
  mv .env.new .env
}

main "$@"

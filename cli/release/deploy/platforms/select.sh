# shellcheck shell=bash
# Loads the functions of the platform that the calling script's first argument names. The caller defines `usage`.
# The operator's scripts must run with macOS's bash 3.2.

fail() {
  echo "error: $*" >&2
  exit 1
}

# Repeats a command until it succeeds. At the deadline, prints the command's last output and fails.
retry() {
  local deadline=$((SECONDS + wait_seconds))
  local output
  until output=$("$@" 2>&1 < /dev/null); do
    if [ "$SECONDS" -ge "$deadline" ]; then
      echo "$output" >&2
      return 1
    fi
    sleep 2
  done
}

require_member() {
  local members
  members=$(list_members)
  grep -qxF "$1" <<< "$members" || fail "$1 is not a member; choose among ${members//$'\n'/, }"
}

wait_seconds=${SYNOD_WAIT_SECONDS:-600}
[[ $wait_seconds =~ ^[1-9][0-9]*$ ]] || fail "SYNOD_WAIT_SECONDS must be a positive number of seconds"

case ${1:-} in
  compose)
    # shellcheck source=cli/release/deploy/platforms/compose.sh
    . platforms/compose.sh
    ;;
  kubernetes)
    # shellcheck source=cli/release/deploy/platforms/kubernetes.sh
    . platforms/kubernetes.sh
    ;;
  *)
    usage
    ;;
esac

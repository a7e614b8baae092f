# shellcheck shell=sh
# Lets a script end with the exit code 77 if it cannot run on this machine. .ci/long reports that as skipped, not as failed.

# usage: skip WHAT_IS_MISSING
skip() {
  echo "skipped: $0 needs $1" >&2
  exit 77
}

# usage: require PROGRAM...
require() {
  for required in "$@"; do
    command -v "$required" >/dev/null || skip "the program $required"
  done
}

require_venv() {
  python3 -c 'import ensurepip, venv' 2>/dev/null || skip "Python 3 with venv"
}

# usage: require_commit COMMIT. The caller sets $root to the repository's directory.
require_commit() {
  git -C "${root:?}" cat-file -e "$1^{commit}" 2>/dev/null || skip "a clone whose history has the commit $1"
}

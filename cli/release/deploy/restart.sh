#!/usr/bin/env bash
# Recreates the members' containers one at a time, and only while the other members form a quorum.
# Each member must pass the probe to-stop before its restart, and the probe voting after it.
set -euo pipefail
cd "$(dirname "$0")"
usage() {
  echo "usage: restart.sh compose|kubernetes [MEMBER...]" >&2
  echo "  Restarts all members by default. SYNOD_WAIT_SECONDS limits the wait for each probe (default 600)." >&2
  exit 2
}
[[ " $*" != *" -"* ]] || usage
# shellcheck source=cli/release/deploy/platforms/select.sh
. platforms/select.sh
shift

members=$(list_members)
for member in "$@"; do
  require_member "$member"
done
if [ $# -gt 0 ]; then
  members=$*
fi

for member in $members; do
  echo "waiting until $member may stop"
  retry probe "$member" to-stop ||
    fail "$member may not stop, so it was not restarted. Run 'synod doctor', and repair the committee first"
  recreate "$member"
  echo "waiting until $member votes"
  retry probe "$member" voting ||
    fail "$member does not vote after its restart. Repair it before you restart another member"
done
echo "all restarted members vote"

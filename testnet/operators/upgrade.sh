#!/usr/bin/env bash
# A network that the release 728a9f0 made is upgraded one node at a time, closed, and moved to Osaka, while lists of payments run.
# Every payment must arrive once. A follower of that release must stop before the first change of the rules, and go on once
# it is updated.
# OLD=PATH and SYNOD=PATH take commands that are built already. The arguments go to `synod testnet up`.
set -euo pipefail
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require python3
[ -n "${OLD:-}" ] || require_commit 728a9f0
if [ -n "${SYNOD:-}" ]; then synod="$(realpath "$(command -v "$SYNOD")")"; else . "$root/testnet/build.sh"; fi
if [ -z "${OLD:-}" ]; then
  mkdir -p "$root/target/728a9f0"
  git -C "$root" archive 728a9f0 | tar -x -C "$root/target/728a9f0"
  (cd "$root/target/728a9f0" && cargo build --release --locked -p synod-cli)
  OLD="$root/target/728a9f0/target/release/synod"
fi
old="$(realpath "$OLD")"
folder="$(mktemp -d)"
export SYNOD_HOME="$folder/home" NO_COLOR=1
unset SYNOD_RPC
trap 'kill $(jobs -p) 2>/dev/null || true; "$synod" testnet down --kill >/dev/null 2>&1 || true; rm -rf "$folder"' EXIT
cd "$folder"

fail() { echo "failed: $*" >&2 && exit 1; }
field() { python3 -c 'import json, sys; it = json.load(sys.stdin); print(eval(sys.argv[1]))' "$1"; }
rpc() { field "it['nodes'][$1]['rpc']" <home/testnet/endpoints.json; }
head_of() { "$synod" chain status --json --rpc "$(rpc "$1")" | field "it['head']['$2']"; }
# Waits a minute for a command to succeed.
until_true() {
  for _ in $(seq 300); do "${@:2}" >/dev/null 2>&1 && return; sleep 0.2; done
  fail "$1"
}
agrees() { [ "$(head_of "$1" hash)" = "$(head_of 0 hash)" ]; }
has_stopped() { grep -q '; allow_node=' "home/testnet/node$1/logs/"* && ! "$synod" chain status --rpc "$(rpc "$1")"; }
probe() { "$synod" node --config "home/testnet/node$1/node.toml" --probe "$2" --json 2>&1; }
all_take_part() {
  [ "$("$synod" chain status --json --rpc "$(rpc "$1")" | field "it['ready'] and not any(
    one['code'] == 'member_missing' for one in it.get('concerns', []))")" = True ]
}
# A node of the old release has no such probe, so it must see all members voting instead.
may_stop() {
  local response
  response="$(probe "$1" to-stop)" || { [[ $response == *old_release* ]] && all_take_part "$1"; }
}
start() {
  "$synod" testnet start "$1" >/dev/null
  until_true "node$1 did not come back" probe "$1" voting
}
update() {
  until_true "the quorum needs node$1" may_stop "$1"
  "$synod" testnet stop "$1" >/dev/null
  start "$1"
}

members="$("$old" testnet up --json "$@" | field "len(it['endpoints']['nodes'])")"
follower=$members
"$old" testnet join >/dev/null

# Each list pays 1 SYN in 500 rows to one account.
payee=0x305498f8e08BC65DBacb4514475E01AFbE03f575
{ echo to,amount && for _ in $(seq 500); do echo "$payee,0.002"; done; } >list.csv
echo 0 >lists
pay() {
  while :; do
    # The same command resumes a list that a restarting node has interrupted.
    "$synod" wallet pay list.csv --from dev1 --yes --again >>pay.log 2>&1 || continue
    echo $(($(cat lists) + 1)) >lists.new && mv lists.new lists
    if [ -e enough ]; then return; fi
  done
}
pay &
paying=$!
has_paid() { [ "$(cat lists)" -gt "$1" ]; }
goes_on() { until_true "no payments $1" has_paid $(($(cat lists) + 1)) && echo "payments go on $1"; }

for node in $(seq $((members - 1)) -1 1); do update "$node"; done
until_true "the probe does not count the old member" probe 1 to-stop
goes_on "with one member of the old release"
if "$synod" validator set fork=osaka --yes --rpc "$(rpc 1)" >said 2>&1; then fail "a member's old release was overlooked"; fi
grep -q 'the release of node0 does not know' said || fail "$(cat said)"
update 0
goes_on "after the upgrade"

"$synod" validator allow node "$follower" --yes >said 2>&1 || fail "$(cat said)"
grep -q 'has an older release' said || fail "the old follower was not named: $(cat said)"
until_true "the old follower did not stop" has_stopped "$follower"
"$synod" validator set closed=true --yes >said 2>&1 || fail "$(cat said)"
goes_on "in the closed network"
"$synod" validator set fork=osaka --yes >said 2>&1 || fail "$(cat said)"
goes_on "under Osaka"
"$synod" testnet stop "$follower" >/dev/null
start "$follower"

touch enough
wait "$paying"
for node in $(seq 1 "$follower"); do until_true "node$node has another chain" agrees "$node"; done
paid="$("$synod" wallet balance "$payee" --json --rpc "$(rpc "$follower")" | field "it['accounts'][0]['spendable']")"
[ "$paid" = "$(cat lists)000000000000000000" ] || fail "$(cat lists) lists were paid, and $paid wei arrived"
"$synod" chain rules --rpc "$(rpc "$follower")" | grep 'closed\|fork'
echo "passed: $(($(cat lists) * 500)) payments arrived once, in $(head_of 0 height) blocks"

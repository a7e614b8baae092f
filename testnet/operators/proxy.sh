#!/bin/sh
# Tries docs/access.md on a test network: its certificate and its nginx configuration, with only the addresses changed.
# Needs nginx, openssl, curl and Python 3.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
PATH="$PATH:/usr/sbin"
require curl nginx openssl python3
unset RPC SYNOD_RPC SYNOD_RPC_TOKEN_FILE SYNOD_RPC_CA
. "$root/testnet/clients/network.sh"
proxy=
trap '[ -z "$proxy" ] || { kill "$proxy"; wait "$proxy"; } || true; end' EXIT
cd "$folder"

page="$root/docs/access.md"
config="$SYNOD_HOME/testnet/node0/node.toml"
web="$(echo "$started" | python3 -c 'import json, sys; print(json.load(sys.stdin)["endpoints"]["nodes"][0]["web"])')"
port="$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')"
url="https://127.0.0.1:$port"
named="https://paris.example:$port"

# expect WHAT TEXT COMMAND...: the command must print the text.
expect() {
  what="$1" text="$2"
  shift 2
  printed="$("$@" 2>&1)" || true
  case "$printed" in *"$text"*) echo "ok: $what" ;; *) printf 'FAILED: %s: no "%s" in\n%s\n' "$what" "$text" "$printed" >&2; exit 1 ;; esac
}
fetch() { curl -sSi --max-time 60 --noproxy '*' --cacert synod.pem --resolve "paris.example:$port:127.0.0.1" "$@"; }
call() { fetch "$named" -H 'content-type: application/json' --data-binary @call.json "$@"; }
socket() {
  fetch --http1.1 -N -H 'Connection: Upgrade' -H 'Upgrade: websocket' -H 'Sec-WebSocket-Version: 13' \
    -H 'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==' "$@"
}
# Makes 100 calls at once, and counts the HTTP statuses.
burst() {
  fetch "$named/?[1-100]" --parallel --parallel-immediate --parallel-max 100 --no-progress-meter -o 'burst#1' -w '%{http_code}\n' \
    -H 'content-type: application/json' --data-binary @call.json "$@" | sort | uniq -c
}
as_alice() { "$synod" "$@" --rpc "$url" --rpc-token-file alice.token --rpc-ca synod.pem; }
# A WebSocket of bob must open at this path, and end when his token is withdrawn.
withdraws() {
  "$synod" node token bob --config "$config" --out bob.token --replace >/dev/null
  mkfifo heard
  socket "$named$1" -H "Origin: $named" -u "bob:$(cat bob.token)" --max-time 15 -D - -o /dev/null >heard 2>/dev/null &
  listener=$!
  {
    read -r status
    "$synod" node token bob --config "$config" --withdraw >/dev/null
    cat >/dev/null
  } <heard
  rm heard
  # 28 is curl's time-out.
  if wait "$listener" || [ $? != 28 ]; then echo "$status" | tr -d '\r' | sed 's/$/, ended/'; fi
}

"$synod" node token alice --config "$config" --out alice.token
sed -i '/^\[rpc\]/a hosts = ["paris.example"]' "$config"
sed -i '/^\[rpc\]/a max_connections = 16' "$config"
"$synod" testnet stop node0
"$synod" testnet start node0

sed -n '/^openssl req/,/^```/p' "$page" | sed '$d; s/203\.0\.113\.5/127.0.0.1/' | sh -e 2>/dev/null
sed -n '/^```nginx/,/^```$/p' "$page" | sed "1d; \$d; s|listen 443|listen 127.0.0.1:$port|
  /# rpc.listen/s|127.0.0.1:8545|${RPC#http://}|; /# web.listen/s|127.0.0.1:9100|${web#http://}|" >synod.conf
cat >nginx.conf <<END
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
    $(for kind in client_body proxy fastcgi uwsgi scgi; do echo "${kind}_temp_path $kind;"; done)
    include synod.conf;
}
END
nginx -p "$folder" -c "$folder/nginx.conf" -e nginx.log &
proxy=$!
expect "a probe needs no token" alive fetch "$named/health" --retry 10 --retry-connrefused

token="$(cat alice.token)"
echo '{"jsonrpc":"2.0","id":1,"method":"synod_status","params":[]}' >call.json
expect "a payment" final as_alice wallet send --from dev0 --to dev1 1 --yes
expect "a token in the URL" '"tokens":true' "$synod" chain status --json --rpc "https://alice:$token@127.0.0.1:$port" --rpc-ca synod.pem
expect "the system's roots" '"tokens":true' env SSL_CERT_FILE=synod.pem "$synod" chain status --json --rpc "$url" --rpc-token-file alice.token
expect "an unknown authority" --rpc-ca "$synod" chain status --rpc "$url" --rpc-token-file alice.token
expect "no token" "demands a token" "$synod" chain status --rpc "$url" --rpc-ca synod.pem
expect "a wrong token" "does not accept" "$synod" chain status --rpc "https://alice:wrong@127.0.0.1:$port" --rpc-ca synod.pem
expect "batches, open connections and a subscription" '"steps"' as_alice bench transfers --json --for 1 --senders 20 --rate 50
expect "Bearer" '"tokens":true' call -H "Authorization: Bearer $token"
expect "the token as the user name" '"tokens":true' call -u "$token:"
expect "a foreign Host" "HTTP/1.1 403" call -u "alice:$token" -H 'Host: other.example'
expect "a foreign Origin" "HTTP/1.1 403" call -u "alice:$token" -H 'Origin: https://other.example'
expect "100 calls at once, with a limit of 16 connections" "100 200" burst -u "alice:$token"
head -c 4000000 /dev/zero | tr '\0' ' ' >>call.json
expect "a large request" '"tokens":true' call -u "alice:$token"
expect "the page" "<html" fetch "$named" -u "alice:$token"
expect "the metrics" synod_height fetch "$named/metrics" -H "Authorization: Bearer $token"
for path in / /metrics; do expect "$path with a wrong token" "HTTP/1.1 401" fetch "$named$path" -u alice:wrong; done
for path in / /paris/ /page/rpc; do
  expect "a WebSocket at $path without a token" "HTTP/1.1 401" socket "$named$path" -H "Origin: $named"
  expect "a WebSocket at $path ends with its token" "101 Switching Protocols, ended" withdraws "$path"
done
"$synod" testnet stop node0
expect "a stopped node" "its proxy cannot reach it" as_alice chain status
expect "only its own file has the token" "[./alice.token]" echo "[$(grep -rl "$token" .)]"

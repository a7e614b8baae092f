# Sourced by the scripts beside it, from which it takes $root: makes the scratch folder $folder, and starts four nodes on this
# machine, whose RPC is at $RPC. The script's arguments go to `synod testnet up`. Folder and nodes are gone at the end.
# RPC=http://127.0.0.1:8545 takes a running test network instead, and SYNOD=PATH a command that is built already.
folder="$(mktemp -d)"
end() {
  if [ -d "$folder/home" ]; then SYNOD_HOME="$folder/home" "$synod" testnet down >/dev/null || true; fi
  rm -rf "$folder"
}
trap end EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

if [ -n "${SYNOD:-}" ]; then synod="$(realpath "$(command -v "$SYNOD")")"; else . "$root/testnet/build.sh"; fi
if [ -z "${RPC:-}" ]; then
  export SYNOD_HOME="$folder/home"
  started="$("$synod" testnet up --json "$@")"
  RPC="$(echo "$started" | python3 -c 'import json, sys; print(json.load(sys.stdin)["endpoints"]["nodes"][0]["rpc"])')"
fi
export RPC SYNOD="$synod"

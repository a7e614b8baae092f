#!/bin/sh
# Starts a local network of real nodes. Builds synod if needed, and passes all arguments to `synod testnet up`.
set -eu
root="$(cd "$(dirname "$0")/.." && pwd)"
. "$root/testnet/build.sh"
# Stay in the caller's working directory, because the printed PATH line is relative to it.
exec "$synod" testnet up "$@"

# shellcheck shell=sh
# Runs the soak in the Python file $main, inside private namespaces. The caller sets $root to the repository's directory.
: "${root:?}" "${main:?}"
sources="$root/testnet/operators/outages"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
require cc ip nft nsenter python3 ss tc
python3 -c 'import cryptography' 2>/dev/null || skip "the Python package cryptography"

export PYTHONPATH="$sources"

# Check the arguments before the long build.
SYNOD='' python3 -B "$main" --only-check-arguments "$@"
case " $* " in *" -h "* | *" --help "*) exit 0 ;; esac
unshare --net --pid --fork --mount-proc true || skip "root, to create namespaces"

if [ -z "${SYNOD:-}" ]; then
  # shellcheck source=testnet/build.sh
  . "$root/testnet/build.sh"
elif ! synod="$(command -v "$SYNOD")"; then
  echo "SYNOD=$SYNOD is not a program: correct the variable, or unset it to build the binary" >&2
  exit 2
fi
SYNOD="$(realpath "$synod")"
export SYNOD

folder="$(mktemp -d)"
cd "$folder" || exit
cc -shared -fPIC -Wall -Wextra -o clock.so "$sources/clock.c" -ldl
cc -O2 -Wall -Wextra -o delay "$sources/delay.c"

# The namespaces have no link to this machine's network. However the test ends, its processes end with them.
if unshare --net --pid --fork --kill-child --mount-proc python3 -B -u "$main" "$@"; then
  rm -rf "$folder"
else
  echo "the nodes' logs and data are in $folder" >&2
  exit 1
fi

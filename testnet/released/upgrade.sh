#!/bin/sh
# Upgrades networks and wallets that a real earlier release has made. --help lists the scenarios, and each one's file in
# upgrade/ describes it. Needs Python 3.10.
#
# SYNOD names the current binary, and OLD that of the previous release. The script builds those that are not named.
set -eu
root="$(cd "$(dirname "$0")/../.." && pwd)"
# shellcheck source=testnet/require.sh
. "$root/testnet/require.sh"
python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null || skip "Python 3.10"

# Prints the path of the binary $2, which the variable $1 names.
binary() {
  command -v "$2" || {
    echo "$1=$2 is not a program: correct the variable, or unset it to build the binary" >&2
    exit 2
  }
}

main="$root/testnet/released/upgrade/main.py"
# Check the arguments before the long builds.
python3 -B "$main" --only-check-arguments "$@"
case " $* " in *" -h "* | *" --help "*) exit 0 ;; esac

if [ -n "${OLD:-}" ]; then
  old="$(binary OLD "$OLD")"
else
  old="$("$root/testnet/released/build.sh" previous)"
fi
if [ -n "${SYNOD:-}" ]; then
  synod="$(binary SYNOD "$SYNOD")"
else
  # shellcheck source=testnet/build.sh
  . "$root/testnet/build.sh"
fi
OLD="$old" SYNOD="$synod" exec python3 -B -u "$main" "$@"

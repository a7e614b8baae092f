#!/bin/sh
# Type-checks the workspace and its tests for macOS on Apple silicon. Compiles no C code, and links nothing.
set -eu
cd "$(dirname "$0")/../.."
target=aarch64-apple-darwin
if [ ! -d "$(rustc --print target-libdir --target "$target")" ]; then
  echo "skipped: the type check for macOS needs its standard library (rustup target add $target)"
  exit 77
fi

messages="$(mktemp)"
trap 'rm -f "$messages"' EXIT
code=0
# --all-targets skips the test programs with `test = false`.
for selection in --all-targets '--test=*'; do
  CC_aarch64_apple_darwin=true AR_aarch64_apple_darwin=true \
    cargo check --quiet --color never --locked --workspace "$selection" --target "$target" 2>>"$messages" || code=$?
done
cat "$messages" >&2
# RUSTFLAGS could deny warnings, but would replace the flags of the repository's configuration.
if [ "$code" != 0 ] || grep -q '^warning' "$messages"; then
  echo "failed: the type check for macOS has errors or warnings" >&2
  exit 1
fi
echo "passed: the type check for macOS"

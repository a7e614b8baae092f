#!/usr/bin/env bash
# Packs the command with its completions, manual pages, systemd unit and licences, and writes the archive's checksum.
# The build uses the Cargo profile `dist`, which optimises every crate and adds link-time optimisation, so it takes much
# longer than a release build. The binary needs the build machine's C library or a newer one, which is why the hosted
# workflow packs on Debian 11 (glibc 2.31).
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
usage() {
  echo "usage: cli/release/pack.sh [--binary FILE] [FOLDER]" >&2
  echo "  Builds synod, or takes FILE. Writes the archive to FOLDER (default target/archive), and prints its path." >&2
  exit 2
}
synod=
if [ "${1:-}" = --binary ]; then
  [ -x "${2:-}" ] || usage
  synod=$(cd "$(dirname "$2")" && pwd)/$(basename "$2")
  shift 2
fi
[[ $# -le 1 && ${1:-} != -* ]] || usage
if [ -z "$synod" ]; then
  # Build from the repository's root, so that cargo finds the repository's configuration.
  (cd "$root" && cargo build --locked --profile dist -p synod-cli)
  synod=$(cd "$root" && cd "${CARGO_TARGET_DIR:-target}" && pwd)/dist/synod
fi
out=${1:-$root/target/archive}
mkdir -p "$out"

read -r _ version _ < <("$synod" --version)
# The version ends in +COMMIT. Without that suffix, a release's file names follow from its tag.
name=synod-${version%%+*}-$(uname -m)-$(uname -s | tr '[:upper:]' '[:lower:]')
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022

# The folders are those of /usr/local, so the archive can be unpacked there.
tree=$work/$name
mkdir -p "$tree"/{bin,lib/systemd/system} "$tree"/share/{doc/synod,bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
install -m 755 "$synod" "$tree/bin/synod"
install -m 644 "$root/cli/release/synod.service" "$tree/lib/systemd/system"
install -m 644 "$root"/{LICENSE-APACHE,LICENSE-MIT,CHANGELOG.md} "$tree/share/doc/synod"
# The notices describe this clone's Cargo.lock and compiler, so a binary from --binary must have been built with both.
"$root/cli/release/notices.sh" > "$tree/share/doc/synod/THIRD-PARTY-NOTICES"
rust_notices=$(cd "$root" && rustc --print sysroot)/share/doc/rust/COPYRIGHT-library.html
if [ -f "$rust_notices" ]; then
  install -m 644 "$rust_notices" "$tree/share/doc/synod/RUST-NOTICES.html"
else
  echo "warning: this Rust installation lacks the notices of its standard library; use rustup's to publish an archive" >&2
fi
"$synod" completions bash > "$tree/share/bash-completion/completions/synod"
"$synod" completions zsh > "$tree/share/zsh/site-functions/_synod"
"$synod" completions fish > "$tree/share/fish/vendor_completions.d/synod.fish"
"$synod" manual "$tree/share/man/man1" > /dev/null

# Root's tar restores owners, so the files must not belong to the user who packed them.
if [[ $(tar --version) == *bsdtar* ]]; then
  tar_flags=(--uid 0 --gid 0 --no-xattrs)
else
  tar_flags=(--owner=0 --group=0)
fi
# Without COPYFILE_DISABLE, macOS's tar adds a `._*` file for each file that has extended attributes.
COPYFILE_DISABLE=1 tar -czf "$work/$name.tar.gz" "${tar_flags[@]}" --numeric-owner -C "$work" "$name"

if command -v sha256sum > /dev/null; then
  checksum=(sha256sum)
else
  checksum=(shasum -a 256)
fi
(cd "$work" && "${checksum[@]}" "$name.tar.gz" > "$name.tar.gz.sha256")
mv "$work/$name.tar.gz" "$work/$name.tar.gz.sha256" "$out"
echo "$out/$name.tar.gz"

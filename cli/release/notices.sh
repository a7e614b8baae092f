#!/usr/bin/env bash
# Prints the licences and copyright notices of the crates that are linked into `synod` on this platform. Cargo resolves
# and downloads the crates, and their licence files are copied unchanged. Nothing is compiled.
set -euo pipefail
export LC_ALL=C
cd "$(dirname "$0")/../.."

fail() {
  echo "notices.sh: $1" >&2
  exit 1
}

heading() {
  printf '\n%s\n%s\n\n' ================================================================================ "$1"
}

# Subdirectories count, because some crates bundle code of other authors, such as libsecp256k1.
licence_files() {
  find "$1" -type f ! -name '.*' ! -name '*.rs' ! -name '*.yml' \
    \( -iname '*licen[cs]e*' -o -iname 'copying*' -o -iname 'copyright*' -o -iname 'notice*' \) | sort
}

# A crate that is published from a workspace often has no licence file, and carries its notices in its source files.
print_notices_of_sources() {
  local directory=$1
  awk '/^authors = /, /\]$/' "$directory/Cargo.toml"
  find "$directory" -name '*.rs' -exec sed -n 's|^// *\(Copyright .*\)|\1|p' {} + | sort -u
}

print_crate() {
  local package=$1 licence=$2 repository=$3 manifest directory files file
  # Cargo unpacks "NAME vVERSION" into the directory NAME-VERSION.
  manifest=$(grep -F "/${package/ v/-}/Cargo.toml" <<<"$manifests") || fail "cannot find the sources of $package"
  directory=$(dirname "$manifest")
  heading "$package ($licence) $repository"
  files=$(licence_files "$directory")
  if [ -z "$files" ]; then
    case $licence in
      *" AND "*) fail "$package has no licence file, and needs several licences: add their texts to this script" ;;
      *MIT*) echo "This crate has no licence file. The text of the MIT licence is at the end of this file." ;;
      CC0-1.0) echo "This crate is dedicated to the public domain." ;;
      *) fail "$package has no licence file: add the text of $licence to this script" ;;
    esac
    print_notices_of_sources "$directory"
    return
  fi
  while IFS= read -r file; do
    printf -- '--- %s\n\n%s\n\n' "${file#"$directory"/}" "$(cat "$file")"
  done <<<"$files"
}

manifests=$(cargo metadata --locked --format-version 1 --filter-platform "$(rustc --print host-tuple)" |
  grep -o '"manifest_path":"[^"]*"' | cut -d '"' -f 4)
# Synod's own crates are shown with their paths, and are left out.
crates=$(cargo tree --locked --color never -p synod-cli --edges normal,no-proc-macro --prefix none --format '{p}|{l}|{r}' |
  sed -e 's/ (\*)$//' -e '/^[^|]* (\//d' | sort -u)

echo "The synod binary contains the following libraries. Their sources are available from crates.io."
while IFS='|' read -r package licence repository; do
  print_crate "$package" "$licence" "$repository"
done <<<"$crates"

heading "The MIT licence, for the crates that have no licence file"
sed -n '/^Permission is hereby granted/,$p' LICENSE-MIT

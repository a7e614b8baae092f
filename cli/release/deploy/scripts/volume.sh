# shellcheck shell=sh
# What the scripts in this directory must agree on. start.sh describes the layout of a member's volume.

# Prints the names at the top of the volume. A new ext4 file system already has lost+found, and on Kubernetes, tmp is
# the container's /tmp.
volume_entries() {
  find /data -mindepth 1 -maxdepth 1 ! -name lost+found ! -name tmp -printf '%f\n'
}

# Prints the names of the files in the working directory that belong in a key archive.
# Never add votes/: a member that starts from an old vote journal can contradict its votes, and fork the chain.
archived_files() {
  for file in genesis.json node.toml node.key validator*.key validator.json tokens.txt; do
    if [ -f "$file" ]; then
      echo "$file"
    fi
  done
}

# Makes a complete directory the node's data directory. The rename is atomic, so a node never starts with partial data.
activate() {
  for file in genesis.json node.toml node.key validator.key; do
    [ -s "$1/$file" ] || fail "$1/$file is missing, so the node cannot start; see docs/volumes.md"
  done
  sync "$1"/* "$1"
  mv --no-target-directory "$1" /data/node
  sync /data
}

fail() {
  echo "error: $*" >&2
  exit 1
}

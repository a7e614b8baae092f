# Builds the release binary if needed, and sets $synod to its path.
# The other scripts in this directory source this file, after setting $root to the repository's root.
target="${CARGO_TARGET_DIR:-target}"
case "$target" in /*) ;; *) target="$root/$target" ;; esac
synod="$target/release/synod"
if [ -x "$synod" ]; then quiet=--quiet; else
  quiet=
  echo "building synod; the first build takes 9 to 15 minutes on two cores" >&2
fi
# Build from the repository's root, so that cargo finds the repository's configuration.
(cd "$root" && cargo build $quiet --locked --release --bin synod)

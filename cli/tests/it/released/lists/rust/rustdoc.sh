#!/bin/sh
# Runs rustdoc for documentation.rs, with two changes:
# - RUSTC_BOOTSTRAP enables the JSON output on stable Rust. In cargo's own environment, the variable would rerun build
#   scripts, and so recheck every dependency.
# - All features are disabled, because a user's build has none of them.
for argument do
  shift
  case $argument in
    feature=*) argument=disabled_feature ;;
  esac
  set -- "$@" "$argument"
done
RUSTC_BOOTSTRAP=1 exec rustdoc "$@"

#!/usr/bin/env bash
# Builds the fuzz targets, runs them with libFuzzer, and prints their counters. src/lib.rs describes the targets.
#
# Needs a C++ compiler and cargo-fuzz (cargo install cargo-fuzz --locked), but no nightly Rust. By default, every target runs
# for five minutes. To run two targets at the same time: testnet/fuzz/run.sh --seconds 60 --jobs 2 proofs invitations
#
# The counters are the executions, covered edges (cov), features (ft), corpus size and peak resident memory. The build, and
# each target's corpus and log, stay in target/fuzz or in SYNOD_FUZZ_DIRECTORY, and the next run continues from that corpus.
# SYNOD_FUZZ_SEED sets libFuzzer's seed, which is random otherwise.
# A failure prints the command that repeats its input. Add that input to the parser's ordinary tests before you fix the
# parser.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
package=$root/testnet/fuzz/libfuzzer
work=${SYNOD_FUZZ_DIRECTORY:-$root/target/fuzz}

all=()
for file in "$package"/targets/*.rs; do all+=("$(basename "$file" .rs)"); done

usage() {
  echo "usage: testnet/fuzz/run.sh [--seconds N] [--jobs N] [TARGET...]" >&2
  echo "  Runs each target for N seconds (default 300), with N targets at a time (default 1)." >&2
  echo "  The targets: ${all[*]} (default all)." >&2
  exit 2
}

seconds=300
jobs=1
targets=()
while [ $# -gt 0 ]; do
  case $1 in
    --seconds | --jobs)
      [[ ${2:-} =~ ^[1-9][0-9]{0,8}$ ]] || usage
      if [ "$1" = --seconds ]; then seconds=$2; else jobs=$2; fi
      shift
      ;;
    *)
      [ -f "$package/targets/$1.rs" ] || usage
      targets+=("$1")
      ;;
  esac
  shift
done
if [ ${#targets[@]} -eq 0 ]; then targets=("${all[@]}"); fi

cd "$root"
if ! cargo fuzz --version >/dev/null 2>&1 || ! command -v "${CXX:-c++}" >/dev/null; then
  echo "skipped: fuzzing needs a C++ compiler and cargo-fuzz (cargo install cargo-fuzz --locked)" >&2
  exit 77
fi

# The fuzzers must test the library versions that Synod ships.
cp Cargo.lock "$package/Cargo.lock"
# --dev selects the profile in the package's manifest. cargo-fuzz adds debug assertions, which mostly slow down the
# standard library.
RUSTFLAGS="-Cdebug-assertions=off" cargo fuzz build --fuzz-dir "$package" --target-dir "$work/build" --dev --sanitizer none
binaries=$work/build/$(rustc --print host-tuple)/debug

# Runs one target, and records its log, its CPU time and its exit code. The corpus is kept for the next run.
run() {
  local directory=$work/$1 code=0 TIMEFORMAT='%U %S'
  rm -rf "$directory/tmp" "$directory/code"
  mkdir -p "$directory/corpus" "$directory/tmp"
  {
    time SYNOD_FUZZ_CORPUS=$directory/corpus TMPDIR=$directory/tmp "$binaries/$1" "$directory/corpus" \
      -seed="${SYNOD_FUZZ_SEED:-0}" -max_total_time="$seconds" -max_len=16384 -timeout=20 -print_final_stats=1 -print_funcs=0 \
      -artifact_prefix="$directory/" >"$directory/log" 2>&1
  } 2>"$directory/time" || code=$?
  rm -rf "$directory/tmp"
  echo "$code" >"$directory/code"
}

# Prints the number after the last occurrence of a label in a target's log.
counter() {
  grep -aoE "$2 +[0-9]+" "$work/$1/log" | tail -n 1 | grep -oE '[0-9]+$' || echo -
}

# libFuzzer handles Ctrl-C itself, so the running targets end together with this script.
for target in "${targets[@]}"; do
  while [ "$(jobs -pr | wc -l)" -ge "$jobs" ]; do wait -n || true; done
  echo "fuzzing $target for $seconds s" >&2
  run "$target" &
done
wait

row='%-20s %11s %7s %7s %7s %13s %12s  %s\n'
failed=()
# shellcheck disable=SC2059
printf "\n$row" target executions cov ft corpus 'peak RSS, MB' 'CPU seconds' result
for target in "${targets[@]}"; do
  result=ok
  if [ "$(cat "$work/$target/code" 2>/dev/null)" != 0 ]; then
    result=FAILED
    failed+=("$target")
  fi
  # shellcheck disable=SC2059
  printf "$row" "$target" "$(counter "$target" number_of_executed_units:)" "$(counter "$target" cov:)" \
    "$(counter "$target" ft:)" "$(counter "$target" corp:)" "$(counter "$target" peak_rss_mb:)" \
    "$(tail -n 1 "$work/$target/time" | awk '{ printf "%.0f", $1 + $2 }')" "$result"
done

for target in "${failed[@]}"; do
  log=$work/$target/log
  printf '\n%s failed; its log is %s\n' "$target" "$log" >&2
  grep -aE -A 1 'panicked at|memory allocation of|ERROR: libFuzzer' "$log" | cut -c 1-300 >&2 || true
  sed -n "s|.*Test unit written to \(.*\)|repeat it with: $binaries/$target \1|p" "$log" >&2
done
[ ${#failed[@]} -eq 0 ]

# docs/testing.md describes these jobs. Their logic is in scripts, which also run on a developer's machine.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  # The oldest supported compiler. With `stable`, every new clippy lint would fail unrelated changes.
  RUSTUP_TOOLCHAIN: "1.95"

defaults:
  run:
    shell: bash

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install Rust
        run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component rustfmt,clippy --no-self-update
      - name: Check formatting, lints, documentation and tests
        run: .ci/run

  quick-start:
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install Rust
        run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - name: Build, and run the quick start
        run: .ci/quickstart

  archives:
    if: github.ref_type == 'tag'
    needs: checks
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install Rust
        run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - name: Build with the profile `dist`, and pack
        run: cli/release/pack.sh target/archive
      - name: Run the quick start with the packed binary
        run: |
          mkdir target/unpacked
          tar -xzf target/archive/synod-*.tar.gz -C target/unpacked --strip-components 1
          SYNOD=target/unpacked/bin/synod .ci/quickstart
      - uses: actions/upload-artifact@v6
        with:
          name: synod-linux-${{ runner.arch }}
          path: target/archive
          if-no-files-found: error

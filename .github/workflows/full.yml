# The full run, each night and before a release. It restores only the compilers' caches, so it reuses no result.
name: full run

on:
  schedule:
    - cron: '43 1 * * *'
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: debian:13
      options: --privileged --init # tests create namespaces and mounts, and leave orphans to process 1
      volumes:
        - /tmp # the upper layer of an overlay cannot be on the container's own
        - /dev:/dev # the container's own has only the loop devices that existed at its start
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the linters and the compatibility tests read earlier releases
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - name: Install Rust
        run: |
          apt-get install -y --no-install-recommends rustup
          rustup toolchain install 1.100 --profile minimal --component clippy
          rustup default 1.100
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/go-build
          key: full-run-${{ github.sha }}
          restore-keys: full-run-
      - name: Run every part
        run: ./dev test all
      - name: Keep the logs of failed tests
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failed-tests-full-run
          path: build/failed-tests
          if-no-files-found: ignore

# The gate, for each pull request and for main. tests/README.md says what it has.
name: test

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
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
            ~/.cache/orlop/unchanged-lint
          key: compilers-${{ github.sha }}
          restore-keys: compilers-
      - uses: actions/cache@v6 # etcd and the linters; without restore-keys, so that outdated ones are dropped
        with:
          path: |
            ~/.cache/orlop/*
            !~/.cache/orlop/unchanged-lint
          key: orlop-${{ hashFiles('tests/**/go.sum', 'tests/lib/python/testlib/tools.py', 'tests/lint/languages.py', 'deploy/*.sh') }}
      - name: Run the gate
        run: .ci/run
      - name: Keep the logs of failed tests
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failed-tests
          path: build/failed-tests
          if-no-files-found: ignore

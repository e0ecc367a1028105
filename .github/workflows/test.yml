# A pull request gets the quick tests and the linters. main gets the tier `ci`, in one job for each build; tests/parts lists the tiers.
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
    strategy:
      fail-fast: false
      matrix:
        build: ${{ fromJSON(github.event_name == 'push' && '["release", "asan", "bundled", "tsan"]' || '["release"]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 240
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
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/go-build
          key: compilers-${{ matrix.build }}-${{ github.sha }}
          restore-keys: compilers-${{ matrix.build }}-
      - uses: actions/cache@v6 # the pinned programs, the last release and RocksDB; without restore-keys, so that outdated ones are dropped
        with:
          path: ~/.cache/orlop
          key: orlop-${{ matrix.build }}-${{ hashFiles('tests/**/go.sum', 'docs/reference/compatibility.md', 'deploy/*.sh', 'deploy/package/lib/**') }}
      - name: Quick tests
        if: github.event_name == 'pull_request'
        run: ./dev test
      - name: Linters
        if: ${{ !cancelled() && github.event_name == 'pull_request' }}
        run: ./dev test lint
      - name: The parts of CI that use this build
        if: github.event_name == 'push'
        run: |
          awk -F ' *[|] *' '$2 ~ /^(quick|ci)$/ && $6 == "${{ matrix.build }}" { print $1 }' tests/parts | xargs ./dev test
      - name: Keep the logs of failed tests
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failed-tests-${{ matrix.build }}
          path: build/failed-tests
          if-no-files-found: ignore

# Finds a new version of a library that breaks orlop, before it reaches the users' distributions.
name: newest libraries

on:
  schedule:
    - cron: '17 4 * * 1'
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        part: [debian_testing, conda_forge]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:13
      options: --privileged --init # the part sets up another Debian in namespaces
      volumes:
        - /tmp # the upper layer of an overlay cannot be on the container's own
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the part clones the repository
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Test
        run: ./dev test ${{ matrix.part }}
      - name: Keep the logs of failed tests
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failed-tests-${{ matrix.part }}
          path: build/failed-tests
          if-no-files-found: ignore

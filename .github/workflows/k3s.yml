# Follows the manual with real k3s and its own installer, on a fresh runner for each route. The steps are in deploy/try-k3s.sh.
name: k3s

on:
  push:
    branches: [main]
  workflow_dispatch:
  workflow_call:
    inputs:
      artifact:
        description: An artifact of the calling run that has the tarball for amd64, so that none is built
        type: string
        required: true

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  tarball:
    if: ${{ !inputs.artifact }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:13
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/cache@v6
        with:
          path: ~/.cache/ccache
          key: tarball-${{ github.sha }}
          restore-keys: tarball-
      - name: Build the tarball
        run: ./dev package tarball amd64
      - uses: actions/upload-artifact@v7
        with:
          name: tarball
          path: build/packages/orlop-*-linux-amd64.tar.gz
          if-no-files-found: error

  route:
    needs: tarball
    if: ${{ !cancelled() && (inputs.artifact || needs.tarball.result == 'success') }}
    strategy:
      fail-fast: false
      matrix:
        route: [new, sqlite, etcd]
    runs-on: ubuntu-24.04 # a virtual machine, because both k3s and orlop need systemd
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: ${{ inputs.artifact || 'tarball' }}
          path: dist
      - name: Unpack orlop
        run: |
          sudo mkdir /opt/orlop
          sudo tar -xzf dist/orlop-*-linux-amd64.tar.gz -C /opt/orlop --strip-components=1
      - name: Follow the manual
        run: sudo deploy/try-k3s.sh ${{ matrix.route }} /opt/orlop --yes

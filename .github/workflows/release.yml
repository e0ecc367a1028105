# Builds a release from a version tag. The files go to the repository's releases, the image and the chart also to its registry.
name: release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+']

permissions:
  contents: read

env:
  REGISTRY: ${{ vars.REGISTRY }} # the host of the container registry that accepts the workflow's token

defaults:
  run:
    shell: bash

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: debian:13
      options: --privileged # for the mounts of the chroot
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Build the files, and test them
        run: |
          export IMAGE_REPOSITORY=${REGISTRY:?}/${GITHUB_REPOSITORY,,}/etcd
          RELEASE_TAG=$GITHUB_REF_NAME ./dev release
          DIST=dist ./dev test release
      - name: Keep the logs of failed tests
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failed-tests
          path: build/failed-tests
          if-no-files-found: ignore
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: dist
          if-no-files-found: error

  full-run:
    uses: ./.github/workflows/full.yml

  k3s:
    needs: build
    uses: ./.github/workflows/k3s.yml
    with:
      artifact: release

  publish:
    needs: [build, full-run, k3s]
    # Without a condition, the job that k3s skips could skip this one too.
    if: ${{ !cancelled() && needs.build.result == 'success' && needs.full-run.result == 'success' && needs.k3s.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - name: Verify the files
        run: sha256sum --check SHA256SUMS
      - name: Push the image and the chart
        run: |
          name=orlop-${GITHUB_REF_NAME#v}
          registry=$REGISTRY/${GITHUB_REPOSITORY,,}
          tag=$(helm show chart "$name.tgz" | sed -n 's/^appVersion: //p')
          skopeo login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm registry login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          skopeo copy --all --preserve-digests "oci-archive:$name.oci.tar" "docker://$registry/etcd:$tag"
          helm push "$name.tgz" "oci://$registry/charts"
      - name: Create the release
        run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --generate-notes ./*

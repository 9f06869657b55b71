# Publishes a version tag. deploy/release/README.md has the steps.
name: Release
on:
  push:
    tags: ["v*"]
permissions: {}
concurrency: release-${{ github.ref }}
env:
  TAG: ${{ github.ref_name }}

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false # a release uses nothing that another run has written
      - run: sudo env "PATH=$PATH" "TAG=$TAG" make release test-release
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist
          if-no-files-found: error
          retention-days: 7

  registries:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: read
      packages: write # the image and the chart
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false
      - uses: actions/download-artifact@v5
        with:
          name: dist
          path: dist
      - name: Build crane and Helm before a step has credentials
        run: deploy/scripts/tool crane version && deploy/scripts/helm version
      - name: Push the image
        env:
          PASSWORD: ${{ github.token }}
        run: |
          image=$(deploy/image/name)
          deploy/scripts/tool crane auth login "${image%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<< "$PASSWORD"
          deploy/release/publish image "$TAG"
      - name: Push the chart
        env:
          PASSWORD: ${{ github.token }}
        run: |
          deploy/scripts/helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$PASSWORD"
          deploy/release/publish chart "$TAG"

  github:
    needs: registries
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # the release and its files
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          name: dist
          path: dist
      - run: deploy/release/publish github "$TAG"
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}

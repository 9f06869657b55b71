name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  make:
    name: make ${{ matrix.targets }}
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        targets:
          - lint lint-workflows
          - test demo
          - race
          - test-cluster campaign test-upgrade # one job, because they share the build of Kubernetes
          - test-takeover
          - test-containerlab
          - snapshot test-release
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests read the earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.26.x
          check-latest: true
          cache: false # root has its own cache
      # The targets install packages and create network namespaces.
      - run: sudo env "PATH=$PATH" make ${{ matrix.targets }}

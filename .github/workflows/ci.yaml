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
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests read the earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false # root has its own cache
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: sudo modprobe br_netfilter # for the test cluster
      # The steps install packages and create network namespaces. git accepts the runner's checkout through SUDO_UID.
      - run: sudo env "PATH=$PATH" bash .ci/run

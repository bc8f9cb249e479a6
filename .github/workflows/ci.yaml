name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: ./.github/actions/toolchains
      # The checks install Debian packages and create network namespaces.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run

  nightly:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        target:
          - sim SEEDS=2000
          - matrix SEED=$GITHUB_RUN_NUMBER
          - stress ROUNDS=12
          - coverage
          - fuzz FUZZTIME=2m
          - race RACE_SKIP=
          - conformance # with profile-guided optimisation
          - test-release
          - client-suites
          - conformance-peers
          - conformance-oldest
          - conformance-nginx
          - access-test
          - conformance-avro
          - migration
          - soak SUITE=scale-out
          - soak SUITE=rolling-restart
          - soak SUITE=partition-moves
          - scale
          - upgrade
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # upgrade builds the previous release
      - uses: ./.github/actions/toolchains
      - run: sudo --preserve-env env "PATH=$PATH" make ${{ matrix.target }}

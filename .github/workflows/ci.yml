name: CI

on:
  push:
  pull_request:

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # The tests need root on Debian, for namespaces, packet filters and disk images.
    container:
      image: node:24-bookworm
      options: --privileged --init
    env:
      CI: 'true'
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build earlier releases from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory '*'
      - uses: actions/cache@v5
        with:
          path: ~/.cache/bellwether
          key: programs-gate-${{ hashFiles('daemons/**', 'test/upgrade/releases.ts') }}
          restore-keys: programs-
      # The gate tests Lotus only if the nightly workflow has saved its build.
      - uses: actions/cache/restore@v5
        with:
          path: ~/.cache/bellwether/daemons/test-lotus-*
          key: lotus-${{ hashFiles('daemons/lotus/**', 'scripts/build-test-lotus', 'scripts/go-programs.sh') }}
      - run: .ci/run

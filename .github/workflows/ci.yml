name: CI

on:
  push:
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  audit:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container: node:24-bookworm
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory '*'
      - run: npm run build
      - run: node scripts/checks/components.mjs
      - if: ${{ !cancelled() }}
        run: node scripts/checks/node-security.mjs

  test:
    # The gate runs on every change, and the long stages every night.
    name: ${{ (github.event_name == 'push' || github.event_name == 'pull_request') && 'gate' || 'long' }}
    runs-on: ubuntu-latest
    timeout-minutes: 240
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
          key: programs-${{ github.event_name }}-${{ hashFiles('daemons/**', 'test/upgrade/releases.ts') }}
          restore-keys: programs-
      # The gate tests Lotus only if this build is there. The nightly run makes it, and saves it
      # before any test can fail.
      - id: lotus
        uses: actions/cache/restore@v5
        with:
          path: ~/.cache/bellwether/daemons/test-lotus-*
          key: lotus-${{ hashFiles('daemons/lotus/**', 'scripts/build-test-lotus', 'scripts/go-programs.sh') }}
      - id: build-lotus
        if: steps.lotus.outputs.cache-hit != 'true' && (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch')
        run: scripts/build-test-lotus
      - if: steps.build-lotus.outcome == 'success'
        uses: actions/cache/save@v5
        with:
          path: ~/.cache/bellwether/daemons/test-lotus-*
          key: ${{ steps.lotus.outputs.cache-primary-key }}
      - if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: .ci/run
      # scripts/opensearch installs OpenSearch with micromamba, and its k-NN plugin with Maven.
      - if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: apt-get update -qq && apt-get install -y -qq --no-install-recommends maven
      - if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: .ci/long

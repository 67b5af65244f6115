name: CI

on:
  push:
  pull_request:

permissions:
  contents: read

jobs:
  # Divides the gate's stages between two jobs.
  plan:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    container: node:26-bookworm
    outputs:
      jobs: ${{ steps.jobs.outputs.list }}
    steps:
      - uses: actions/checkout@v5
      - id: jobs
        run: |
          list=$(node .github/jobs.ts gate)
          echo "list=$list" >>"$GITHUB_OUTPUT"

  gate:
    name: gate (${{ matrix.job.name }})
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.plan.outputs.jobs) }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # The tests need root on Debian, for namespaces, packet filters and disk images.
    container:
      image: node:26-bookworm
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
          key: programs-gate-${{ hashFiles('daemon-builds/**', 'test/upgrade/releases.ts') }}
          restore-keys: programs-
      # The gate tests Lotus only if the nightly workflow has saved its build.
      - uses: actions/cache/restore@v5
        with:
          path: ~/.cache/bellwether/daemons/test-lotus-*
          key: lotus-${{ hashFiles('daemon-builds/lotus/**', 'scripts/build-test-lotus', 'scripts/go-programs.sh') }}
      - run: ${{ matrix.job.command }}

  # Builds both images from a bare checkout, as a user does.
  image:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - run: docker build --tag bellwether .
      - run: docker run --rm bellwether --version
      - run: docker build --target daemons --tag bellwether:daemons .
      - run: docker run --rm --entrypoint ipfs bellwether:daemons version

  # Starts the Compose cluster, and kills and cuts off its leaders (scripts/testbed-check).
  testbed:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    # The check starts a Docker engine of its own. That engine needs the host's cgroups, and a folder
    # that is not on an overlay file system.
    container:
      image: node:26-bookworm
      options: --privileged --init --cgroupns=host
      volumes:
        - /var/tmp
    env:
      CI: 'true'
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory '*'
      - run: .ci/long testbed

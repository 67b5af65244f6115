name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

env:
  CI: 'true'

jobs:
  audit:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory '*'
      - run: npm run build
      - run: node scripts/checks/components.mjs
      - if: ${{ !cancelled() }}
        run: node scripts/checks/node-security.mjs

  # Builds the programs that the stages share, and lists the jobs.
  programs:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container: node:26-bookworm
    outputs:
      jobs: ${{ steps.jobs.outputs.list }}
    steps:
      - uses: actions/checkout@v5
        with:
          # The earlier releases are built from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory '*'
      - uses: actions/cache@v5
        with:
          path: ~/.cache/bellwether
          key: programs-nightly-${{ hashFiles('daemon-builds/**', 'test/upgrade/releases.ts') }}
          restore-keys: programs-
      - uses: actions/cache@v5
        with:
          path: ~/.cache/bellwether/daemons/test-lotus-*
          key: lotus-${{ hashFiles('daemon-builds/lotus/**', 'scripts/build-test-lotus', 'scripts/go-programs.sh') }}
      - run: npm run build
      - run: scripts/install-daemons --no-path
      - run: node test/upgrade/build-releases.ts
      - run: scripts/build-test-lotus
      - id: jobs
        run: |
          list=$(node .github/jobs.ts nightly)
          echo "list=$list" >>"$GITHUB_OUTPUT"

  # Each stage is a job, and the mutants are several, since together they take longer than a job
  # may run.
  long:
    name: ${{ matrix.job.name }}
    needs: programs
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.programs.outputs.jobs) }}
    runs-on: ubuntu-latest
    timeout-minutes: 180
    # The tests need root on Debian, for namespaces, packet filters and disk images.
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory '*'
      - uses: actions/cache/restore@v5
        with:
          path: ~/.cache/bellwether
          key: programs-nightly-${{ hashFiles('daemon-builds/**', 'test/upgrade/releases.ts') }}
      - uses: actions/cache/restore@v5
        with:
          path: ~/.cache/bellwether/daemons/test-lotus-*
          key: lotus-${{ hashFiles('daemon-builds/lotus/**', 'scripts/build-test-lotus', 'scripts/go-programs.sh') }}
      # Garage and OpenSearch are installed with micromamba, and the k-NN plugin with Maven.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - if: matrix.job.name == 'opensearch'
        run: apt-get update -qq && apt-get install -y -qq --no-install-recommends maven
      - run: ${{ matrix.job.command }}

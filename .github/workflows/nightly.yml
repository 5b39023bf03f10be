name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests install earlier releases from the history
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      # The record lets a run resume where the one before has stopped.
      - uses: actions/cache/restore@v6
        with:
          path: build/checks/nightly/record.json
          key: nightly-${{ github.run_id }}
          restore-keys: nightly-
      # Root installs packages, and creates containers and networks.
      - run: sudo env "PATH=$PATH" "JAVA_HOME=$JAVA_HOME" timeout --signal INT 340m make nightly
      - uses: actions/cache/save@v6
        if: always()
        with:
          path: build/checks/nightly/record.json
          key: nightly-${{ github.run_id }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: logs
          path: build/checks

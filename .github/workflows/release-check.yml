name: Release check

on:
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
      # Root installs packages, and creates containers and networks.
      - run: sudo env "PATH=$PATH" "JAVA_HOME=$JAVA_HOME" make release-check
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: logs
          path: build/checks

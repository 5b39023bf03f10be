name: Toolchain
description: Installs Go, Node, Java and micromamba. `.ci/prepare` installs the system packages.
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version-file: tests/conformance/clients/go/go.mod
        cache: false
    - uses: actions/setup-node@v5
      with:
        node-version: 20
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 17
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none

name: Toolchain
description: Installs Python, Go, Node.js, Java, Maven, GCC and micromamba. `.ci/prepare` installs the system packages.
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v7
      with:
        python-version-file: .python-version
    - uses: actions/setup-go@v6
      with:
        go-version-file: tests/conformance/clients/go/go.mod
        cache: false
    - uses: actions/setup-node@v7
      with:
        node-version: 26
    - uses: actions/setup-java@v6
      with:
        distribution: temurin
        java-version: 25
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    # The runner has older releases of both.
    - name: Install Maven and GCC
      shell: bash
      env:
        MAVEN: 3.10.3
        GCC: 16.2.0
      run: |
        cd "$RUNNER_TEMP"
        mvn --quiet --batch-mode dependency:unpack -Dartifact="org.apache.maven:apache-maven:$MAVEN:tar.gz:bin" \
          -DoutputDirectory=. -DmarkersDirectory=markers
        micromamba create --quiet --yes --prefix "$PWD/gcc" --override-channels --channel conda-forge "gcc==$GCC"
        # conda-forge's own sysroot lacks the headers and libraries that apt installs.
        mkdir compiler
        printf '#!/bin/sh\nexec "%s" --sysroot=/ "$@"\n' "$PWD/gcc/bin/gcc" >compiler/gcc
        chmod +x compiler/gcc
        ln -s gcc compiler/cc
        printf '%s\n' "$PWD/apache-maven-$MAVEN/bin" "$PWD/compiler" >>"$GITHUB_PATH"

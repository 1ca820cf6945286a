# tests/README.md explains the container and its options ("GitHub's runners").
name: Prepare Debian
description: Installs the programs that the levels ci and full expect on the machine. The Makefile installs all others.

runs:
  using: composite
  steps:
    # These folders belong to the runner's user. git would refuse the clone, so that the tests of earlier releases
    # would be skipped, and pip would refuse its cache.
    - run: chown root:root . "$HOME"
      shell: sh
    # GitHub promises only 14 GB of free space, which the programs and their caches almost fill.
    - if: runner.environment == 'github-hosted'
      run: find /mnt/android -mindepth 1 -delete
      shell: sh
    - run: >-
        apt-get install --yes --no-install-recommends
        curl e2fsprogs gcc iproute2 libc6-dev make maven media-types netbase openssl patch procps
        python3-venv sqlite3 tzdata valgrind
      shell: sh
    # Debian's Go, Node, Java, Maven and GCC are too old.
    - uses: actions/setup-go@v6
      with:
        go-version-file: tests/protocol/clients/go/go.mod
        cache: false
    - uses: actions/setup-node@v6
      with:
        node-version: "26"
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: "25"
    - run: |
        mvn -q -B dependency:unpack -Dartifact=org.apache.maven:apache-maven:3.10.3:tar.gz:bin -DoutputDirectory=/opt
        echo /opt/apache-maven-3.10.3/bin >> "$GITHUB_PATH"
      working-directory: /tmp
      shell: sh
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - run: |
        micromamba create --yes --log-level error --prefix /opt/gcc --channel conda-forge gcc=16
        echo CC=/opt/gcc/bin/gcc >> "$GITHUB_ENV"
      shell: sh
    # On the same mount as the programs, the cache shares their files through hard links.
    - run: echo "CONDA_PKGS_DIRS=$PWD/.tools/conda-packages" >> "$GITHUB_ENV"
      shell: sh

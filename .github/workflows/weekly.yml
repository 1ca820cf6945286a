# The checks that take too long for a pull request, or that depend on new releases of other projects.
name: Weekly tests

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # All tests, with all rounds and a new seed. The log has the seed that repeats a failure.
  full:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        suite: # GitHub ends a job after six hours, and each suite in these folders may take 30 minutes
          - core
          - plugins
          - tests/access
          - tests/e2e
          - tests/faults
          - tests/features
          - tests/modes
          - tests/performance
          - tests/protocol
          - tests/release
          - tests/smoke
          - tests/support
    container: # tests/README.md has the reasons ("GitHub's runners")
      image: debian:12
      options: --init --privileged --ulimit nofile=20000
      volumes: ["/dev:/dev", /tmp, "/usr/local/lib/android:/mnt/android"]
      env:
        DEBIAN_FRONTEND: noninteractive
        LANG: C.UTF-8
    steps:
      # Without git, actions/checkout downloads an archive, which has no history.
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # tests run the code of earlier releases
          persist-credentials: false
      - uses: ./.github/actions/prepare-debian
      - run: make .tools/python/.installed
      - run: make test-full PYTHON=.tools/python/bin/python SUITE=${{ matrix.suite }} SEED="$GITHUB_RUN_ID"

  terraform:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: make test-terraform PYTHON=python

  # The images and the Compose files, with the runner's Docker and the official base image.
  containers:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: make test-containers PULL=1 PYTHON=python

  # New installations get the newest version of every dependency. If this passes with a version above its limit,
  # the limit can be raised.
  newest:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.x" # a new version of a dependency may need a new Python
          check-latest: true
      - run: make test-newest PYTHON=python

  # If this fails, AWS has added to S3: see "Upgrade botocore" in CONTRIBUTING.md.
  model:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.x" # botocore drops old versions of Python
      - run: make test-model PYTHON=python

  # The quick tests without the calls that only Linux has.
  macos-simulation:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: make test-macos PYTHON=python

  # The summary of the run compares this commit with the last release.
  instructions:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: make instructions PYTHON=python | tee instructions.log
        shell: bash # with pipefail
      - run: grep '^|' instructions.log >> "$GITHUB_STEP_SUMMARY"

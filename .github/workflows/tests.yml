# The checks of each pull request. CONTRIBUTING.md describes them ("Run tests").
name: Tests

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: tests-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    name: .ci/run (Linux)
    runs-on: ubuntu-latest
    timeout-minutes: 120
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
      - run: .ci/run

  quick:
    name: make test (${{ matrix.system }}, newest Python)
    runs-on: ${{ matrix.system }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-latest, macos-latest]
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.x"
          check-latest: true
      - run: make test PYTHON=python

  windows:
    name: tests/modes/windows (Windows, Python 3.11)
    runs-on: windows-latest
    timeout-minutes: 30
    steps:
      - run: git config --global core.symlinks false # as Git for Windows does by default
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - run: python -m venv .venv
      - run: .venv/Scripts/python -m pip install -r tests/modes/windows/requirements.txt
      - run: .venv/Scripts/python -m pip install -c constraints.txt .
      - run: .venv/Scripts/python -m pytest tests/modes/windows

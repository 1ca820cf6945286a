# `make help` lists the usual commands, and `make help-all` all of them.
# They install everything that they need in .venv and .tools.

PORT ?= 9000
DIR ?= bleepstore-data
VENV := .venv
ISOLATED_VENV := .venv-isolated
NEWEST_VENV := .venv-newest
MODEL_VENV := .venv-model
BIN := $(VENV)/bin
# The newest Python for which all libraries of the tests are built. CONTRIBUTING.md explains the versions.
PYTHON_VERSION := $(shell cat .python-version)
PYTHON ?= $(shell for p in python$(PYTHON_VERSION) python3.15 python3.13 python3.12 python3.11 python3; do \
	command -v $$p >/dev/null && $$p -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null && echo $$p && break; done)
CLOUDS := plugins/backend-aws plugins/backend-gcp plugins/backend-azure
PLUGINS := $(CLOUDS) plugins/metadata-raft plugins/select
DEFAULT_PLUGINS := plugins/backend-local plugins/backend-files plugins/features plugins/console plugins/minio-compat plugins/transfer
BUNDLED_PLUGINS := plugins/admin plugins/backup plugins/iam plugins/testing plugins/upkeep
PROJECTS := pyproject.toml core/pyproject.toml core/src/bleepstore/__init__.py $(DEFAULT_PLUGINS:=/pyproject.toml) \
	constraints.txt
SOURCES := conftest.py packaging core $(BUNDLED_PLUGINS) $(DEFAULT_PLUGINS) $(PLUGINS) tests tools examples

# Continuous integration replaces PYTEST by a program that repeats tests that timed out. Three processes keep two
# processors busy, because many tests wait for a server. A process without tests takes over tests of the others.
PYTEST := -m pytest
JOBS = 3
REPORT := --instafail --durations=10
PARALLEL = $(REPORT) -n $(JOBS) --dist worksteal

# Continuous integration prints the time of each target.
ifdef STAGE_TIMES
SHELL := $(CURDIR)/tests/support/runs/timed_shell.sh
.SHELLFLAGS = target=$@
endif

.PHONY: help help-all serve check format schemas console-picture wheels release-check clean
.PHONY: test test-ci test-full test-slow test-isolated test-newest test-model test-macos test-system test-asgi

help:
	@echo "Each command first installs what it needs, in .venv and .tools."
	@echo
	@echo "make serve [PORT=9000] [DIR=bleepstore-data]      run the server"
	@echo "make check                                        check format, lint, types and imports"
	@echo "make format                                       format the code"
	@echo "make test [OPTIONS=\"-k NAME\"]                     run the quick tests (aim: 2 minutes)"
	@echo ".ci/run                                           run make check, make test-pythons and make test-ci (aim: 30 minutes)"
	@echo "make test-full [SUITE=NAME] [SEED=N] [RESUME=1]   run all tests, or those of one suite, with all rounds"
	@echo "make schemas                                      write the generated files: schemas, parts of docs/ and specs/"
	@echo "make docs                                         build the manual as a site in build/site, and check its links"
	@echo "make clean                                        delete the environment and built files"
	@echo "make help-all                                     list all commands"

help-all: help
	@echo
	@echo "Other selections of tests (tests/README.md explains the levels and suites):"
	@echo "make test-ci                                      run the tests of the level ci"
	@echo "make test-slow                                    run the tests that are not quick and need only Python"
	@echo "make test-isolated                                run test-slow and test without the packages for development"
	@echo "make test-pythons                                 run the quick tests on the oldest and the newest Python"
	@echo "make test-newest                                  test with the newest version of every dependency"
	@echo "make test-model                                   compare the server with the model of S3 in the newest botocore"
	@echo "make test-system                                  run the tests that need other programs, without the clients"
	@echo "make test-asgi                                    run the tests of HTTP and S3 again, through ASGI"
	@echo "make test-clients [ONLY=http|tls]                 run the tests with many S3 clients"
	@echo "make test-terraform                               run the tests with Terraform's AWS provider (a large download)"
	@echo "make test-containers [PULL=1]                     run the images and all compose files with Docker or Podman"
	@echo "make test-gateways [ONLY_GATEWAYS=...]            run the S3 tests through each gateway"
	@echo "make test-macos                                   run the quick tests on Linux, without the calls that macOS lacks"
	@echo "make test-windows                                 install on Python for Windows, and test it under Wine"
	@echo
	@echo "Searches for faults:"
	@echo "make fuzz [SECONDS=120] [TARGETS=...]             run each fuzzing target for some seconds"
	@echo "make crash [ROUNDS=500] [CUTS=500] [BACKEND=aws|gcp|azure]   test crashes and power failures"
	@echo "make crash-disks [ROUNDS=200] [CUTS=200]          test crashes while disks are added and drained"
	@echo "make damages [COUNT=100] [FIRST_SEED=0]           test scrub and salvage with random damages of the database"
	@echo "make flips [FLIPS=1000] [UNCHECKED=1]             test requests and background work with flipped bits in the database"
	@echo "make coverage [AREA=NAME]                         measure the branch coverage of the code that keeps and deletes data"
	@echo "make mutants [SEED=0] [COUNT=150] [AREA=NAME]     plant small faults in the code that keeps data, and list those that no test notices"
	@echo "make fill-disks                                   fill three disks of one server (needs root)"
	@echo "make torture [MINUTES=30] [SEED=...] [LOG=postgres] [BACKEND=aws] [FAULTS=starve]   test failures of cluster nodes under load"
	@echo "make torture-log                                  test a damaged log in each order of starts"
	@echo
	@echo "Measurements (tests/performance/README.md has more):"
	@echo "make instructions [OLD=COMMIT] [NEW=COMMIT]       compare the instructions of a start and of small requests"
	@echo "make bench [QUICK=1] [PEERS=\"--peer N=URL\"]       measure speed and memory, next to other servers"
	@echo "make bench ONLY=NAME [OLD=COMMIT]                 run one benchmark, optionally next to an earlier commit"
	@echo
	@echo "Releases:"
	@echo "make wheels                                       build all distributions in dist/"
	@echo "make release-check                                build all distributions in dist/ and test them"
	@echo "make console-picture                              take the picture of the console for the README"

# Tests start hundreds of servers, and without bytecode files each of them would compile the code again.
unexport PYTHONDONTWRITEBYTECODE

# $(call install,PYTHON,PACKAGES): install packages for this interpreter. uv needs a tenth of pip's time. If it fails,
# pip tries, because package indexes can be configured for pip only. PYTHONPATH is cleared, because with
# core/tests/macos in it, pip would choose the wheels for macOS.
define install
	@unset PYTHONPATH; $(BIN)/uv pip install --quiet --python $(1) $(2) || { echo "uv failed, trying pip" >&2; \
		$(BIN)/python -m pip --python $(1) install --quiet --disable-pip-version-check --no-input $(2); }
endef

# $(call python_environment,DIRECTORY,PACKAGES[,PYTHON]): create a separate environment for programs that tests start.
define python_environment
	$(or $(3),$(PYTHON)) -m venv --clear --without-pip $(1)
	$(call install,$(1)/bin/python,$(2))
endef

$(BIN)/uv:
	@test -n "$(PYTHON)" || { echo "BleepStore needs Python 3.11 or newer" >&2; exit 1; }
	@echo "$(VENV): creating an environment with $(PYTHON)"
	@PYTHONPATH= $(PYTHON) -m venv $(VENV)
	@# If uv does not exist for this machine, the empty file makes `install` use pip.
	@PYTHONPATH= $(BIN)/python -m pip install --quiet --disable-pip-version-check --only-binary uv -c constraints.txt uv || touch $@

$(VENV)/.runtime: $(PROJECTS) | $(BIN)/uv
	@echo "$(VENV): installing the server"
	$(call install,$(BIN)/python,-c constraints.txt -e ./core $(DEFAULT_PLUGINS:%=-e ./%))
	@touch $@

$(VENV)/.tests: $(VENV)/.runtime requirements-test.txt $(PLUGINS:=/pyproject.toml)
	@echo "$(VENV): installing packages for tests"
	$(call install,$(BIN)/python,-c constraints.txt -r requirements-test.txt $(PLUGINS:%=-e ./%))
	@touch $@

$(VENV)/.development: $(VENV)/.tests requirements-dev.txt
	@echo "$(VENV): installing packages for development"
	$(call install,$(BIN)/python,-c constraints.txt -r requirements-dev.txt)
	@touch $@

serve: $(VENV)/.runtime
	@exec $(BIN)/bleepstore serve $(DIR) --port $(PORT)

include tests/support/system.mk
include tests/support/pythons.mk
include tests/protocol/clients/environments.mk
include tests/protocol/hostile/environment.mk
include tests/support/emulators/emulators.mk
include tests/modes/modes.mk
include tests/faults/faults.mk
include tests/release/release.mk
include tests/performance/bench.mk
include tools/manual_site/site.mk

# tests/README.md describes the levels. Quick tests rarely wait, and each further process would collect them again.
test: JOBS = 2
test: $(VENV)/.tests
	@$(BIN)/python $(PYTEST) $(PARALLEL) --levels=quick $(OPTIONS)

CI_TOOLS := system-tools hostile-tools emulators porcupine helm-tools $(AXE)/.installed $(ACTIONLINT)/.installed \
	$(CADDY)/.installed $(CI_CLIENT_SETS:%=$(CLIENTS)/%/.installed)

# More of these tests wait for servers, so more of them run at once.
test-ci test-full: JOBS = 4

test-ci: $(VENV)/.development $(CI_TOOLS)
	@$(BIN)/python $(PYTEST) $(PARALLEL) --levels=ci $(OPTIONS)

test-full test-slow test-system test-asgi: export TEST_ROUNDS = all

# The seed is fixed, so that a run does not fail by chance. The weekly workflow passes a new one.
test-full: export TEST_SEED := $(or $(SEED),$(TEST_SEED),101)
test-full: $(VENV)/.development $(CI_TOOLS) client-environments $(SPHINX)/.installed $(MISSING_VALGRIND)
	@$(BIN)/python -m tests.support.runs.suites --suite="$(SUITE)" $(if $(filter-out 0,$(RESUME)),--resume) \
		$(BIN)/python $(PYTEST) $(PARALLEL) $(OPTIONS)

test-slow: $(VENV)/.tests
	@$(BIN)/python $(PYTEST) $(PARALLEL) --levels=ci,full -m "not system and not repeated" \
		--ignore=tests/protocol/clients $(OPTIONS)

# Other commands add packages to $(VENV), and a test that needs one of them would fail only in a fresh clone.
test-isolated:
	@status=0; for target in test-slow test; do \
		$(MAKE) --no-print-directory $$target VENV=$(ISOLATED_VENV) || status=1; done; exit $$status

# As on a Mac, a process starts with a limit of 256 open files, and TMPDIR is a long path behind a symbolic link.
test-macos: $(VENV)/.tests
	@root=$$(mktemp -d /tmp/macos.XXXXXX) && trap 'rm -rf "$$root"' EXIT && \
		folder=var/folders/zz/zyxvpxvq6csfxvn/T/ && mkdir -p $$root/private/$$folder && ln -s private/var $$root/var && \
		ulimit -S -n 256 && TMPDIR=$$root/$$folder PYTHONPATH=core/tests/macos $(MAKE) --no-print-directory test

# The second installation upgrades every package but ours, and ignores our upper limits and constraints.txt. Each
# installed version is its lower limit, or the installer could downgrade one package to upgrade another.
# The suites are those that depend on uvicorn.
NEWEST_PYTHON := $(NEWEST_VENV)/bin/python
NEWEST_PACKAGES := $(NEWEST_PYTHON) -m pip list --disable-pip-version-check --exclude-editable --format=freeze
NEWEST_SUITES := core/tests/app core/tests/http core/tests/server tests/protocol/connections plugins/metadata-raft/tests
test-newest: BIN := $(NEWEST_VENV)/bin
test-newest:
	@$(MAKE) --no-print-directory $(NEWEST_VENV)/.tests VENV=$(NEWEST_VENV)
	$(call install,$(NEWEST_PYTHON),--upgrade $$($(NEWEST_PACKAGES) | sed 's/==/>=/'))
	@$(NEWEST_PACKAGES)
	@$(NEWEST_PYTHON) $(PYTEST) $(PARALLEL) --levels=quick $(OPTIONS)
	@$(NEWEST_PYTHON) $(PYTEST) $(PARALLEL) --levels=ci,full -m "not system" $(NEWEST_SUITES) $(OPTIONS)

# It has its own environment, because generated files and other tests follow the pinned botocore.
MODEL_SUITES := tests/protocol/model core/tests/s3/test_table.py core/tests/s3/test_foreign_names.py \
	core/tests/xml/test_sdk_model.py
test-model: BIN := $(MODEL_VENV)/bin
test-model:
	@$(MAKE) --no-print-directory $(MODEL_VENV)/.tests VENV=$(MODEL_VENV)
	$(call install,$(BIN)/python,--upgrade boto3 botocore)
	@$(BIN)/python -c 'import botocore; print("botocore", botocore.__version__)'
	@$(BIN)/python $(PYTEST) $(PARALLEL) -m "not system" $(MODEL_SUITES) $(OPTIONS)

test-system: $(VENV)/.development $(CI_TOOLS) $(CLIENTS)/go/.installed $(SPHINX)/.installed $(MISSING_VALGRIND)
	@$(BIN)/python $(PYTEST) $(PARALLEL) -m "system and not repeated" --ignore=tests/protocol/clients $(OPTIONS)

test-asgi: $(VENV)/.tests
	@$(BIN)/python $(PYTEST) $(PARALLEL) -m repeated tests/release/install/test_e2e_standalone.py \
		tests/protocol/wire core/tests/http $(OPTIONS)

check: $(VENV)/.development
	$(BIN)/ruff format --check $(SOURCES)
	$(BIN)/ruff check $(SOURCES)
	$(BIN)/mypy core/src $(BUNDLED_PLUGINS:=/src) $(DEFAULT_PLUGINS:=/src) $(PLUGINS:=/src) \
		examples/backend-sftp/src examples/backend-sqlitefs/src
	$(BIN)/lint-imports

format: $(VENV)/.development
	$(BIN)/ruff check --fix-only $(SOURCES)
	$(BIN)/ruff format $(SOURCES)

schemas: $(VENV)/.development
	$(BIN)/python tools/xml_shapes.py
	$(BIN)/bleepstore config schema > schemas/bleepstore.schema.json
	$(BIN)/python tools/s3_openapi.py
	$(BIN)/python tools/operations_table.py
	$(BIN)/python tools/settings_table.py
	$(BIN)/python tools/plugin_api.py
	$(BIN)/python tools/api_snapshot.py
	$(BIN)/python tools/command_line.py

# The picture of the console in the README.
console-picture: $(VENV)/.development system-tools
	$(BIN)/python -m tests.features.browser.console_picture docs/console.png

wheels: $(VENV)/.tests
	$(BIN)/python tools/command_line.py
	rm -rf dist
	$(BIN)/python -m tests.release.install.installing dist

RELEASE_TESTS := release descriptions upload image_extras
release-check: $(VENV)/.development wheels
	DISTRIBUTIONS=dist $(BIN)/python $(PYTEST) $(RELEASE_TESTS:%=tests/release/install/test_%.py)

clean:
	rm -rf $(VENV) $(ISOLATED_VENV) $(NEWEST_VENV) $(MODEL_VENV) dist build .pytest_cache .mypy_cache .ruff_cache .hypothesis

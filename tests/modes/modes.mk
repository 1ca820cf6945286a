# Further tests of gateways, clusters and Windows.

# The S3 conformance kit, the smoke test and `moving` through every gateway, each in front of its emulator:
# `make test-gateways [ONLY_GATEWAYS="local 'aws(moto)'"]`. Reports are left in build/gateways.
# After all of them each cloud's gateway takes a gigabyte in parts within a limit of memory, and
# is killed GATEWAY_ROUNDS times, with one worker and with two.
ONLY_GATEWAYS ?=
GATEWAY_ROUNDS ?= 60

.PHONY: test-gateways
test-gateways: $(VENV)/.development emulators
	$(BIN)/python -m tests.modes.gateways.matrix $(ONLY_GATEWAYS)
	$(if $(ONLY_GATEWAYS),,$(BIN)/python $(BENCH)/bench_gateway_memory.py --size 1024 --parts 8 64 103)
	$(if $(ONLY_GATEWAYS),,for backend in aws gcp azure; do \
		$(BIN)/python -m tests.faults.durability.crashes --backend $$backend --rounds $(GATEWAY_ROUNDS) || exit 1; done)

# Nodes under load that fail, and a check of all answers to clients; `make test-full` runs two minutes of it.
MINUTES ?= 30
LOG ?= nats
BACKEND ?= local
PORCUPINE := .tools/porcupine
PORCUPINE_SOURCE := tests/modes/cluster/porcupine_program

.PHONY: torture porcupine
torture: $(VENV)/.development porcupine $(if $(filter postgres,$(LOG)),system-tools)
	$(BIN)/python -m tests.modes.cluster.torture --minutes $(MINUTES) --log $(LOG) --backend '$(BACKEND)' \
		$(if $(SEED),--seed '$(SEED)') $(if $(FAULTS),--only $(FAULTS))

porcupine: $(PORCUPINE)/.installed

$(PORCUPINE)/.installed: $(wildcard $(PORCUPINE_SOURCE)/*)
	@command -v go > /dev/null || { echo "$(@D): Porcupine is a Go module: install Go" >&2; exit 1; }
	mkdir -p $(@D)
	cd $(PORCUPINE_SOURCE) && CGO_ENABLED=0 go build -buildvcs=false -o $(abspath $(@D))/porcupine .
	@touch $@

# A log that has lost entries, in each order in which the nodes start.
.PHONY: torture-log
torture-log: $(VENV)/.development
	$(BIN)/pytest -m system tests/modes/cluster/log_start_orders.py

# The tests for Windows, under Wine. They need Debian or Ubuntu on x86-64, and micromamba.
WINE := .tools/wine
WINDOWS_PYTHON := .tools/windows-python

# micromamba also creates `lib`, which Wine would confuse with `Lib`. Python compiles the library faster on Linux.
$(WINDOWS_PYTHON)/.installed: | $(BIN)/uv
	$(call from_conda_forge,$(@D),--platform win-64 python=3.11)
	rm -rf $(@D)/lib
	@$(BIN)/python -m compileall -qq -j 0 $(@D)/Lib || true
	@touch $@

$(WINE)/.installed: tests/modes/windows/wine.sh tests/support/debian.sh | $(WINDOWS_PYTHON)/.installed
	@sh tests/modes/windows/wine.sh $(CURDIR)/$(WINE) $(CURDIR)/$(WINDOWS_PYTHON)
	@touch $@

.PHONY: test-windows
test-windows: $(WINE)/.installed
	@$(BIN)/python -m tests.modes.windows.under_wine $(OPTIONS)

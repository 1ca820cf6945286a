# Benchmarks: tests/performance/README.md describes these commands.

BENCH := tests/performance
BENCH_PEERS := .tools/peers
BENCH_ENVIRONMENT := .tools/benchmarks
BENCH_PYTHON := $(BENCH_ENVIRONMENT)/bin/python
SDK_LOAD := .tools/sdk-load/load
IDLE_ENVIRONMENTS := $(foreach version,3.11 3.12 3.13 3.14 3.15,.tools/idle-memory/$(version))

# The programs in their order. The first four compare single servers.
BENCH_COMPARISONS := throughput sdk listing startup
BENCH_PROGRAMS := $(BENCH_COMPARISONS) idle_memory scale restores backups encryption gateway gateway_memory folders \
	cluster tests
# These run only if ONLY names them. The manual has no generated tables of them.
BENCH_UNPUBLISHED := latency multipart migration cluster_tls
BENCH_SELECTED = $(or $(ONLY),$(if $(QUICK)$(PEERS),$(BENCH_COMPARISONS),$(BENCH_PROGRAMS)))

# Only runs with the default options are published.
BENCH_OUTPUT = $(if $(QUICK)$(PEERS)$(OLD)$(OPTIONS)$(filter $(BENCH_UNPUBLISHED),$(ONLY)),build/benchmarks,docs/benchmarks)
BENCH_OPTIONS = --output $(BENCH_OUTPUT) $(if $(QUICK),--rounds 1 --seconds 1) $(OLD:%=--old '%') $(PEERS)
BENCH_idle_memory = --environments $(IDLE_ENVIRONMENTS)
ifneq ($(QUICK),)
BENCH_sdk = --megabytes 100
BENCH_listing = --keys 2000
BENCH_idle_memory += --idle 1
BENCH_scale = --keys 10000 100000
BENCH_restores = --small 200 --large 2
BENCH_backups = --objects 20000
BENCH_gateway = --keys 2000
BENCH_gateway_memory = --size 64 --parts 8
BENCH_folders = --files 2000 --large 16
BENCH_cluster = --objects 24
BENCH_cluster_tls = --objects 24
BENCH_tests = --tests 20
BENCH_migration = --keys 2000
BENCH_multipart = --size 128
endif

# These programs need the packages for tests.
BENCH_PYTHON_gateway_memory := $(BIN)/python
BENCH_PYTHON_tests := $(BIN)/python

# The tools that each program needs.
BENCH_SERVERS := $(BENCH_PEERS)/.installed $(EMULATORS)/seaweedfs/.installed
BENCH_TOOLS_throughput := system-tools $(BENCH_SERVERS)
BENCH_TOOLS_sdk := $(SDK_LOAD) $(BENCH_SERVERS)
BENCH_TOOLS_listing := system-tools $(BENCH_SERVERS)
BENCH_TOOLS_startup := system-tools $(SDK_LOAD) $(BENCH_SERVERS)
BENCH_TOOLS_idle_memory := $(IDLE_ENVIRONMENTS:=/.installed)
BENCH_TOOLS_scale := system-tools
BENCH_TOOLS_restores := $(CLIENTS)/programs/.installed
BENCH_TOOLS_encryption := system-tools
BENCH_TOOLS_gateway := system-tools $(BENCH_PEERS)/.installed
BENCH_TOOLS_gateway_memory := $(VENV)/.tests $(EMULATORS)/azurite/.installed $(EMULATORS)/fake-gcs/.installed
BENCH_TOOLS_folders := system-tools $(BENCH_PEERS)/.installed
BENCH_TOOLS_migration := $(BENCH_PEERS)/.installed
BENCH_TOOLS_cluster := $(BENCH_PEERS)/.installed
BENCH_TOOLS_tests := $(VENV)/.tests $(EMULATORS)/moto/.installed

$(BENCH_PEERS)/.installed: $(BENCH)/peers.yaml
	$(call from_conda_forge,$(BENCH_PEERS),--file $<)
	@touch $@

# The server that is measured, on an interpreter as most people have it: built with optimisations.
$(BENCH_ENVIRONMENT)/.installed: $(BENCH)/requirements.txt $(PROJECTS) plugins/metadata-raft/pyproject.toml plugins/backend-aws/pyproject.toml | $(OPTIMISED)/.installed $(BIN)/uv
	$(OPTIMISED)/bin/python -m venv --clear --without-pip $(@D)
	$(call install,$(BENCH_PYTHON),-c constraints.txt -r $< -e ./core $(DEFAULT_PLUGINS:%=-e ./%) -e ./plugins/metadata-raft -e ./plugins/backend-aws)
	@touch $@

# A server with the default plugins, on one version of Python.
.tools/idle-memory/%/.installed: $(PROJECTS) | $(BIN)/uv
	$(call from_conda_forge,$(@D)-python,python=$*)
	$(@D)-python/bin/python -m venv --clear --without-pip $(@D)
	$(call install,$(@D)/bin/python,-c constraints.txt -e ./core $(DEFAULT_PLUGINS:%=-e ./%))
	@touch $@

# With optimization, unlike the same program among the clients, because it shares the processors with the server.
$(SDK_LOAD): $(GO_CLIENTS)/go.mod $(GO_CLIENTS)/go.sum $(wildcard $(GO_CLIENTS)/load/*.go)
	cd $(GO_CLIENTS) && CGO_ENABLED=0 go build -buildvcs=false -o $(abspath $@) ./load
	@touch $@

.PHONY: instructions bench bench-tools
bench-tools: $(BENCH_ENVIRONMENT)/.installed $(foreach name,$(BENCH_SELECTED),$(BENCH_TOOLS_$(name)))

# If a program fails, the others still run. The last lines have the duration of each.
bench: bench-tools
	@status=0; times=; \
	run() { name=$$1; python=$$2; shift 2; started=$$(date +%s); result=; \
		$$python $(BENCH)/bench_$$name.py $(BENCH_OPTIONS) "$$@" $(OPTIONS) || { status=1; result=" FAILED"; }; \
		times="$$times$$name: $$(($$(date +%s) - started)) s$$result\n"; }; \
	$(foreach name,$(BENCH_SELECTED),run $(name) $(or $(BENCH_PYTHON_$(name)),$(BENCH_PYTHON)) $(BENCH_$(name));) \
	$(BENCH_PYTHON) $(BENCH)/report.py $(BENCH_OUTPUT) || status=1; \
	printf "\n$$times"; exit $$status

# Without OLD and NEW, it compares the last release with HEAD.
instructions: $(VENV)/.tests $(MISSING_VALGRIND)
	@$(BIN)/python -m tests.performance.instructions $(OLD:%=--old '%') $(NEW:%=--new '%')

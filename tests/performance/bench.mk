# Benchmarks: tests/performance/README.md describes these commands.

BENCH_PEERS := .tools/peers
BENCH_ENVIRONMENT := .tools/benchmarks
BENCH_PYTHON := $(BENCH_ENVIRONMENT)/bin/python
BENCH := tests/performance
SDK_LOAD := .tools/sdk-load/load
QUICK ?=
PEERS ?=

# The programs of `make bench` in their order, and the options of each.
BENCH_PROGRAMS := sdk startup throughput latency multipart listing disks
ifeq ($(QUICK),)
BENCH_OUTPUT := docs/benchmarks
BENCH_OPTIONS = --output $(BENCH_OUTPUT)
BENCH_sdk = $(PEERS)
BENCH_startup = --starts 6 --seconds 1 $(PEERS) --servers bleepstore bleepstore:2 minio seaweedfs rclone moto
BENCH_throughput = --seconds 1 $(PEERS)
BENCH_latency = --seconds 3 --clients 1 100 1000 $(PEERS) --servers bleepstore minio seaweedfs
BENCH_multipart = $(PEERS) --servers bleepstore minio seaweedfs
BENCH_listing = --seconds 1 --keys 1000000 --fill-seconds 8 $(PEERS) --servers bleepstore minio seaweedfs
BENCH_disks = --seconds 2 --megabytes 1536
else
BENCH_OUTPUT := build/benchmarks
BENCH_OPTIONS = --output $(BENCH_OUTPUT) --quick --seconds 1
QUICK_SERVERS = $(PEERS) --servers bleepstore seaweedfs
BENCH_sdk = --seconds 0.5 --requests 20 --cli-size 64 $(QUICK_SERVERS)
BENCH_startup = --starts 2 $(QUICK_SERVERS)
BENCH_throughput = $(QUICK_SERVERS)
BENCH_latency = --clients 1 100 1000 $(QUICK_SERVERS)
BENCH_multipart = --size 256 $(QUICK_SERVERS)
BENCH_large = --megabytes 200
BENCH_listing = --keys 10000 50000 --peer-keys 10000 --fill-seconds 5 $(QUICK_SERVERS)
BENCH_disks = --megabytes 768 --clients 16
BENCH_backups = --stores 20000:200 2000:20000 --runs 3
BENCH_restores = --stores 1000:100000
BENCH_snapshots = --small 200 --large 20000 --forks 3
BENCH_folders = --files 10000 --large 64 --changes 1
endif

$(BENCH_PEERS)/.installed: $(BENCH)/peers.yaml
	$(call from_conda_forge,$(BENCH_PEERS),--file $<)
	@touch $@

# The server that is measured, on an interpreter as most people have it: built with optimisations.
$(BENCH_ENVIRONMENT)/.installed: $(BENCH)/requirements.txt $(PROJECTS) plugins/metadata-raft/pyproject.toml plugins/backend-aws/pyproject.toml | $(OPTIMISED)/.installed $(BIN)/uv
	$(OPTIMISED)/bin/python -m venv --clear --without-pip $(@D)
	$(call install,$(BENCH_PYTHON),-c constraints.txt -r $< -e ./core $(DEFAULT_PLUGINS:%=-e ./%) -e ./plugins/metadata-raft -e ./plugins/backend-aws)
	@touch $@

# With optimization, unlike the same program among the clients, because it shares the processors with the server.
$(SDK_LOAD): $(GO_CLIENTS)/go.mod $(GO_CLIENTS)/go.sum $(wildcard $(GO_CLIENTS)/load/*.go)
	cd $(GO_CLIENTS) && CGO_ENABLED=0 go build -buildvcs=false -o $(abspath $@) ./load
	@touch $@

.PHONY: instructions bench bench-large bench-scale bench-cluster bench-folders bench-backups bench-restores bench-snapshots bench-peers sdk-load
sdk-load: $(SDK_LOAD)
bench-peers: $(BENCH_PEERS)/.installed $(EMULATORS)/minio/.installed $(EMULATORS)/moto/.installed $(EMULATORS)/seaweedfs/.installed

# If a program fails, the others still run. The last lines have the duration of each.
bench: $(BENCH_ENVIRONMENT)/.installed system-tools bench-peers sdk-load
	@status=0; times=; \
	run() { name=$$1; shift; started=$$(date +%s); result=; \
		$(BENCH_PYTHON) $(BENCH)/bench_$$name.py $(BENCH_OPTIONS) "$$@" || { status=1; result=" FAILED"; }; \
		times="$$times$$name: $$(($$(date +%s) - started)) s$$result\n"; }; \
	$(foreach name,$(BENCH_PROGRAMS),run $(name) $(BENCH_$(name));) \
	$(BENCH_PYTHON) $(BENCH)/summary.py $(BENCH_OUTPUT) || status=1; \
	printf "\n$$times"; exit $$status

bench-large: $(BENCH_ENVIRONMENT)/.installed bench-peers sdk-load
	$(BENCH_PYTHON) $(BENCH)/bench_large.py $(BENCH_OPTIONS) $(BENCH_large) $(PEERS)
	$(BENCH_PYTHON) $(BENCH)/summary.py $(BENCH_OUTPUT)

bench-scale: $(BENCH_ENVIRONMENT)/.installed system-tools
	$(BENCH_PYTHON) $(BENCH)/bench_scale.py --output docs/benchmarks

bench-cluster: $(BENCH_ENVIRONMENT)/.installed $(EMULATORS)/minio/.installed
	$(BENCH_PYTHON) $(BENCH)/bench_cluster.py $(BENCH_OPTIONS)
	$(BENCH_PYTHON) $(BENCH)/summary.py $(BENCH_OUTPUT)

bench-folders: $(BENCH_ENVIRONMENT)/.installed system-tools $(BENCH_PEERS)/.installed
	$(BENCH_PYTHON) $(BENCH)/bench_folders.py $(BENCH_OPTIONS) $(BENCH_folders)
	$(BENCH_PYTHON) $(BENCH)/summary.py $(BENCH_OUTPUT)

bench-backups: $(BENCH_ENVIRONMENT)/.installed
	$(BENCH_PYTHON) $(BENCH)/bench_backups.py $(BENCH_OPTIONS) $(BENCH_backups)
	$(BENCH_PYTHON) $(BENCH)/summary.py $(BENCH_OUTPUT)

bench-restores: $(BENCH_ENVIRONMENT)/.installed $(CLIENTS)/programs/.installed
	$(BENCH_PYTHON) $(BENCH)/restores.py $(BENCH_restores)

bench-snapshots: $(BENCH_ENVIRONMENT)/.installed system-tools
	$(BENCH_PYTHON) $(BENCH)/bench_snapshots.py $(BENCH_OPTIONS) $(BENCH_snapshots)
	$(BENCH_PYTHON) $(BENCH)/summary.py $(BENCH_OUTPUT)

# Without OLD and NEW, it compares the last release with HEAD.
instructions: $(VENV)/.tests $(MISSING_VALGRIND)
	@$(BIN)/python -m tests.performance.instructions $(OLD:%=--old '%') $(NEW:%=--new '%')

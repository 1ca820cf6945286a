# Programs of the system that tests drive: a real browser with its driver, a real reverse proxy, a database,
# Prometheus, GoAccess, and a load generator for benchmarks. Each is started as .tools/system/bin/NAME;
# tests/support/system.sh says where they come from.

SYSTEM := .tools/system

.PHONY: system-tools
system-tools: $(SYSTEM)/.installed

$(SYSTEM)/.installed: tests/support/system.mk tests/support/system.sh tests/support/debian.sh
	@sh tests/support/system.sh $(CURDIR)/$(SYSTEM)
	@touch $@

# $(call from_conda_forge,FOLDER,WHAT): programs as conda-forge builds them, in FOLDER/bin.
# With --quiet, micromamba would fail without a message.
MAMBA ?= $(shell command -v micromamba || command -v mamba)
define from_conda_forge
	@test -n "$(MAMBA)" || { echo "$(1): these programs come from conda-forge: install micromamba" >&2; exit 1; }
	rm -rf $(1)
	$(MAMBA) create --yes --log-level error --prefix $(abspath $(1)) --channel conda-forge $(2) > /dev/null
endef

# A Python built with profile-guided and link-time optimisation, as those that most people install. Many machines
# for continuous integration have one that was compiled without.
OPTIMISED := .tools/python
$(OPTIMISED)/.installed: tests/support/system.mk .python-version
	$(call from_conda_forge,$(OPTIMISED),python=$(PYTHON_VERSION))
	@touch $@

# A reverse proxy in Go. Debian's version cannot take over a socket that listens on a free port.
CADDY := .tools/caddy
$(CADDY)/.installed: tests/support/system.mk
	$(call from_conda_forge,$(@D),'caddy>=2.9')
	@touch $@

# The rules of accessibility that tests apply to the console: https://github.com/dequelabs/axe-core
AXE := .tools/axe
$(AXE)/.installed: tests/features/browser/axe/package.json tests/features/browser/axe/package-lock.json
	rm -rf $(@D) && mkdir -p $(@D) && cp $^ $(@D)
	cd $(@D) && npm ci --silent --no-audit --no-fund --omit-lockfile-registry-resolved
	@touch $@

# The linter for .github/workflows.
ACTIONLINT := .tools/actionlint
$(ACTIONLINT)/.installed: tests/support/system.mk
	$(call from_conda_forge,$(@D),actionlint shellcheck)
	@touch $@

# It counts instructions. The one on the PATH is used, if there is one.
VALGRIND := .tools/valgrind
MISSING_VALGRIND := $(if $(shell command -v valgrind),,$(VALGRIND)/.installed)
$(VALGRIND)/.installed:
	$(call from_conda_forge,$(@D),valgrind)
	@touch $@

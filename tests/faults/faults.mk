# Long searches for faults in the code that keeps data.

# Kills of the server and power cuts. `make test-full` runs a few of both.
# `make crash BACKEND=aws|gcp|azure`: a gateway is killed, in front of an emulator of that cloud.
# `make crash BACKEND=files`: a server for a folder is killed at each step of its writes, and its power is cut.
BACKEND ?= local
ROUNDS ?= 500
CUTS ?= 500

.PHONY: crash
crash: $(VENV)/.development $(if $(filter local files,$(BACKEND)),,emulators)
	$(if $(filter files,$(BACKEND)),,$(BIN)/python -m tests.faults.durability.crashes --backend '$(BACKEND)' --rounds $(ROUNDS))
	$(if $(filter files,$(BACKEND)),$(BIN)/python -m tests.faults.durability.folder_crashes --cuts $(CUTS))
	$(if $(filter local,$(BACKEND)),$(BIN)/python -m tests.faults.durability.recording --cuts $(CUTS))
	$(if $(filter local,$(BACKEND)),$(BIN)/python -m tests.faults.durability.key_rotation --cuts $(CUTS))

# Kills and power cuts while disks are added and drained.
.PHONY: crash-disks
crash-disks: ROUNDS = 200
crash-disks: CUTS = 200
crash-disks: $(VENV)/.development
	$(BIN)/python -m tests.faults.durability.disk_crashes --rounds $(ROUNDS) --cuts $(CUTS)

# Random damages of metadata.db, for scrub and salvage. `make test-full` runs the first five.
COUNT ?= 100
FIRST_SEED ?= 0

.PHONY: damages
damages: $(VENV)/.tests
	$(BIN)/python -m tests.faults.salvage.damages --count $(COUNT) --first $(FIRST_SEED)

# Flipped bits in the checked tables of metadata.db. `.ci/run` has the first 100, and `make test-full` all 1,000.
FLIPS ?= 1000

.PHONY: flips
flips: $(VENV)/.tests
	$(BIN)/python -m tests.faults.flips.flips --count $(FLIPS) --first $(FIRST_SEED) $(if $(UNCHECKED),--unchecked)

# Clients fill file systems of 200, 400 and 800 MB. `make test-full` runs the same with half the size.
.PHONY: fill-disks
fill-disks: $(VENV)/.tests
	SMALLEST_DISK_MB=200 $(BIN)/python -m pytest -m system tests/faults/disks/test_filling.py

# Branch coverage and mutation tests of the code that keeps and deletes data. mutants/README.md describes them.
# The tools have their own environment, so that their dependencies cannot change the results of other tests.
MUTANTS_VENV := $(VENV)/mutants
MUTANTS_SELECTION = $(AREA:%=--area %) $(if $(ONLY),--only '$(ONLY)') $(if $(TESTS),--tests $(TESTS))

$(MUTANTS_VENV)/.installed: tests/faults/mutants/requirements.txt $(VENV)/.tests
	$(BIN)/python -m venv --clear --without-pip $(MUTANTS_VENV)
	$(call install,$(MUTANTS_VENV)/bin/python,-c constraints.txt -r requirements-test.txt -r $< \
		-e ./core $(DEFAULT_PLUGINS:%=-e ./%) $(PLUGINS:%=-e ./%))
	@touch $@

.PHONY: coverage mutants
coverage: $(MUTANTS_VENV)/.installed
	@$(MUTANTS_VENV)/bin/python -m tests.faults.mutants.main coverage $(MUTANTS_SELECTION)

mutants: SEED = 0
mutants: COUNT = 150
mutants: $(MUTANTS_VENV)/.installed
	@$(MUTANTS_VENV)/bin/python -m tests.faults.mutants.main mutants $(MUTANTS_SELECTION) \
		--seed $(SEED) --count $(COUNT) $(if $(AGAIN),--again)

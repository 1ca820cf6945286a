# Servers that are killed, and power that is cut, as often as one likes; `make test-full` does a little of both.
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

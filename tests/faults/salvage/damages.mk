# Random damages of metadata.db, for scrub and salvage. `make test-full` runs the first five.

COUNT ?= 100
FIRST_SEED ?= 0

.PHONY: damages
damages: $(VENV)/.tests
	$(BIN)/python -m tests.faults.salvage.damages --count $(COUNT) --first $(FIRST_SEED)

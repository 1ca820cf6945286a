# Flipped bits in the checked tables of metadata.db. `.ci/run` has the first 100, and `make test-full` all 1,000.

FLIPS ?= 1000

.PHONY: flips
flips: $(VENV)/.tests
	$(BIN)/python -m tests.faults.flips.flips --count $(FLIPS) --first $(FIRST_SEED) $(if $(UNCHECKED),--unchecked)

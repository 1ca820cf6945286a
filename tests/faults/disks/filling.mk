# Clients fill file systems of 200, 400 and 800 MB. `make test-full` runs the same with half the size.

.PHONY: fill-disks
fill-disks: $(VENV)/.tests
	SMALLEST_DISK_MB=200 $(BIN)/python -m pytest -m system tests/faults/disks/test_filling.py

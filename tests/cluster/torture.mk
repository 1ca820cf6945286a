# Three nodes under load that fail in turn, and a judgement of all that clients saw; `make test-system` has two minutes of it.

MINUTES ?= 30
LOG ?= nats

.PHONY: torture
torture: $(VENV)/.development
	$(BIN)/python tests/cluster/torture.py --minutes $(MINUTES) --log $(LOG)

# A log that has lost entries, in each order in which the nodes start.
.PHONY: torture-log
torture-log: $(VENV)/.development
	$(BIN)/pytest -m system tests/cluster/log_start_orders.py

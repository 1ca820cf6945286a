# The oldest and the newest Python that BleepStore supports. Each gets an environment with only the packages of
# `make test`, so a test that needs another package fails there as it would in a fresh clone.

PYTHONS := .tools/pythons
OLDEST_PYTHON := $(PYTHONS)/3.11
LATEST_PYTHON := $(PYTHONS)/3.15

$(PYTHONS)/%/.installed: $(PROJECTS) requirements-test.txt $(PLUGINS:=/pyproject.toml)
	$(call from_conda_forge,$(@D),python=$*)
	@$(MAKE) --no-print-directory $(@D)/venv/.tests VENV=$(@D)/venv PYTHON=$(@D)/bin/python
	@touch $@

# The limit of 50 MB for an idle server holds only before Python 3.14, so the oldest Python also tests it.
.PHONY: test-pythons
test-pythons: $(OLDEST_PYTHON)/.installed $(LATEST_PYTHON)/.installed
	@status=0; for python in $(^D); do \
		$(MAKE) --no-print-directory test VENV=$$python/venv || status=1; done; \
		$(OLDEST_PYTHON)/venv/bin/python $(PYTEST) --levels=ci tests/performance/test_budgets.py && exit $$status

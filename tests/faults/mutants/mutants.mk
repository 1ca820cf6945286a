# Branch coverage and mutation tests of the code that keeps and deletes data. README.md describes them.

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

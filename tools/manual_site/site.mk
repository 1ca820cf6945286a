# The manual as a site. Sphinx has an environment of its own, and conf.py has its settings.

SPHINX := .tools/sphinx

# autodoc imports the published modules, so the environment also has the core and the packages of its kits.
$(SPHINX)/.installed: tools/manual_site/requirements.txt tools/manual_site/site.mk core/pyproject.toml \
		constraints.txt | $(BIN)/uv
	$(call python_environment,$(SPHINX),-c constraints.txt -e './core[testing]')
	$(call install,$(SPHINX)/bin/python,-r $<)
	@touch $@

# Sphinx checks the links only of pages that have changed, so each build starts from nothing.
.PHONY: docs
docs: $(SPHINX)/.installed
	@rm -rf build/site build/doctrees build/reference
	$(SPHINX)/bin/python -m sphinx --quiet --fail-on-warning --conf-dir tools/manual_site \
		--doctree-dir build/doctrees . build/site
	@echo "open build/site/index.html"

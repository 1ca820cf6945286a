# Tests with a real browser.

# The rules of accessibility that tests apply to the console: https://github.com/dequelabs/axe-core

AXE := .tools/axe

$(AXE)/.installed: tests/features/browser/axe/package.json tests/features/browser/axe/package-lock.json
	rm -rf $(@D) && mkdir -p $(@D) && cp $^ $(@D)
	cd $(@D) && npm ci --silent --no-audit --no-fund --omit-lockfile-registry-resolved
	@touch $@

# The picture of the console in the README.
.PHONY: console-picture
console-picture: $(VENV)/.development system-tools
	$(BIN)/python -m tests.features.browser.console_picture docs/console.png

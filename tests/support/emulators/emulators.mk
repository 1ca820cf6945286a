# Emulators of the clouds, which tests run the gateways against, each in a folder of its own below
# .tools/emulators. A rule that ends by touching $(EMULATORS)/NAME/.installed, and its name in
# EMULATOR_SETS. Each is started by the module of its name beside this file.

EMULATORS := .tools/emulators
EMULATOR_SETS := azurite fake-gcs minio moto rabbitmq seaweedfs vault

# Python packages, or programs that come as such: every version pinned.
$(EMULATORS)/%/.installed: tests/support/emulators/requirements/%.txt | $(BIN)/uv
	$(call python_environment,$(@D),-r $<)
	@touch $@

$(EMULATORS)/azurite/.installed: tests/support/emulators/npm/package.json tests/support/emulators/npm/package-lock.json
	rm -rf $(@D) && mkdir -p $(@D) && cp $^ $(@D)
	cd $(@D) && npm ci --silent --no-audit --no-fund --omit-lockfile-registry-resolved
	@touch $@

# With its client `mc`.
$(EMULATORS)/minio/.installed: tests/support/emulators/emulators.mk
	$(call from_conda_forge,$(@D),minio-server=2025.01.20.14.49.07 minio-client=2025.08.13.08.35.41)
	@touch $@

# A message broker, for notification targets.
$(EMULATORS)/rabbitmq/.installed: tests/support/emulators/emulators.mk
	$(call from_conda_forge,$(@D),rabbitmq-server=4.2.5)
	@touch $@

# A key service, for the key provider transit.
$(EMULATORS)/vault/.installed: tests/support/emulators/emulators.mk
	$(call from_conda_forge,$(@D),vault=1.21.4)
	@touch $@

# ------------------------------------------------------------------------------------------------
.PHONY: emulators
emulators: $(EMULATOR_SETS:%=$(EMULATORS)/%/.installed)

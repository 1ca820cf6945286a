# What the client matrix needs, each set of clients in a folder of its own below .tools/clients.
# Python clients: one environment for each tests/protocol/clients/requirements/NAME.txt, every version pinned.
# Other clients: a rule that ends by touching $(CLIENTS)/NAME/.installed, and its name in CLIENT_SETS.

CLIENTS := .tools/clients
PYTHON_CLIENT_SETS := $(patsubst tests/protocol/clients/requirements/%.txt,%,$(wildcard tests/protocol/clients/requirements/*.txt))
CLIENT_SETS := $(PYTHON_CLIENT_SETS)
# The tests of the level ci use only these.
CI_CLIENT_SETS := boto data-stack data-stack-old programs docker-registry

$(CLIENTS)/%/.installed: tests/protocol/clients/requirements/%.txt | $(BIN)/uv
	$(call python_environment,$(@D),-r $<)
	@touch $@

# These old versions are not built for a newer Python.
$(CLIENTS)/data-stack-old/.installed: tests/protocol/clients/requirements/data-stack-old.txt \
		| $(BIN)/uv $(OLDEST_PYTHON)/.installed
	$(call python_environment,$(@D),-r $<,$(OLDEST_PYTHON)/bin/python)
	@touch $@

# --- clients that are not Python packages -------------------------------------------------------
# Each rule starts from an empty folder, so that nothing of an older version stays.

CLIENT_SETS += js go java programs pgbackrest docker-registry
GO_CLIENTS := tests/protocol/clients/go
JAVA_CLIENTS := tests/protocol/clients/java
# Java's optimizing compiler takes longer than all that it could save in programs that end so soon.
QUICK_JAVA := -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
# The package of Debian 13. Those of Debian 12 and Ubuntu 24.04 are too old for the test.
PGBACKREST := pool/main/p/pgbackrest/pgbackrest_2.55.1-1_amd64.deb
PGBACKREST_SHA256 := 4143a01dba71c12aab93e67b012b5cb93ec9f80e408080ddbde6261115da381d

$(CLIENTS)/js/.installed: tests/protocol/clients/js/package.json tests/protocol/clients/js/package-lock.json
	rm -rf $(@D) && mkdir -p $(@D) && cp $^ $(@D)
	cd $(@D) && npm ci --silent --no-audit --no-fund --omit-lockfile-registry-resolved
	@touch $@

# Without optimization, which takes longer than all that these programs do, and without what debuggers and C need.
$(CLIENTS)/go/.installed: $(GO_CLIENTS)/go.mod $(GO_CLIENTS)/go.sum $(wildcard $(GO_CLIENTS)/*/*.go)
	rm -rf $(@D) && mkdir -p $(@D)
	cd $(GO_CLIENTS) && GOBIN=$(abspath $(@D))/bin CGO_ENABLED=0 GOGC=400 \
		go install -gcflags='all=-N -l -dwarf=0' -ldflags='-s -w' ./...
	@touch $@

$(CLIENTS)/java/.installed: $(JAVA_CLIENTS)/pom.xml $(wildcard $(JAVA_CLIENTS)/src/main/java/*.java)
	rm -rf $(@D) && mkdir -p $(@D)
	MAVEN_OPTS='$(QUICK_JAVA)' mvn -q -B -f $< validate dependency:copy-dependencies -DoutputDirectory=$(abspath $(@D))/lib
	javac $(QUICK_JAVA:%=-J%) --release 25 -cp '$(@D)/lib/*' -d $(@D)/classes $(filter %.java,$^)
	@touch $@

$(CLIENTS)/programs/.installed: tests/protocol/clients/programs.yaml
	$(call from_conda_forge,$(@D),--file $<)
	@touch $@

$(CLIENTS)/pgbackrest/.installed: tests/protocol/clients/pgbackrest.yaml
	$(call from_conda_forge,$(@D),--file $<)
	sh tests/protocol/clients/debian_file.sh $(PGBACKREST) $(PGBACKREST_SHA256) $(@D)/pgbackrest.deb
	dpkg-deb --fsys-tarfile $(@D)/pgbackrest.deb | tar -xC $(@D)/bin --strip-components=3 ./usr/bin/pgbackrest
	@touch $@

$(CLIENTS)/docker-registry/.installed: tests/protocol/clients/debian_program.sh
	sh $< $(abspath $(@D)) docker-registry
	@touch $@

# Not in CLIENT_SETS, because it is as large as all others together: `make test-terraform` alone needs it.
$(CLIENTS)/terraform/.installed: tests/protocol/clients/terraform.yaml
	$(call from_conda_forge,$(@D),--file $<)
	@touch $@

# ------------------------------------------------------------------------------------------------
CLIENT_ENVIRONMENTS = $(CLIENT_SETS:%=$(CLIENTS)/%/.installed)

.PHONY: client-environments test-clients test-terraform
client-environments: $(CLIENT_ENVIRONMENTS)

test-clients: $(VENV)/.development client-environments
	@$(BIN)/python $(PYTEST) $(REPORT) -n 2 --dist loadfile $(if $(ONLY),-k $(ONLY)) tests/protocol/clients

test-terraform: $(VENV)/.development $(CLIENTS)/terraform/.installed
	@$(BIN)/python $(PYTEST) -k http tests/protocol/clients/test_terraform_provider.py

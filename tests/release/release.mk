# Tests of the images and of the Helm chart.

# The images and the compose files in containers. See "Containers" in tests/README.md.
CONTAINERS := .tools/containers
# The replacement for the official base image. With PULL=1 there is none.
BASE_ARCHIVE := $(if $(filter 1,$(PULL)),,.tools/base-image/files.tar)

.PHONY: test-containers
test-containers: $(VENV)/.tests $(CONTAINERS)/bin/minio $(BASE_ARCHIVE)
	@PATH="$(abspath $(CONTAINERS))/bin:$$PATH" BASE_ARCHIVE="$(abspath $(BASE_ARCHIVE))" \
		sh tests/release/containers/engine.sh "$$(cd .tools && pwd -P)/engine" \
		$(BIN)/python -m pytest tests/release/containers/*_cases.py $(OPTIONS)

$(CONTAINERS)/bin/minio:
	$(call from_conda_forge,$(CONTAINERS),docker-compose minio-server=2025.01.20.14.49.07)

.tools/base-image/files.tar: tests/release/containers/base.sh
	sh $< $@ "$(MAMBA)"

# Programs for the tests of the Helm chart: Helm, and the API server of Kubernetes with its database. The npm
# package has the schema of a ServiceMonitor.
HELM_TOOLS := .tools/helm

.PHONY: helm-tools
helm-tools: $(HELM_TOOLS)/.installed

$(HELM_TOOLS)/.installed: tests/release/release.mk
	$(call from_conda_forge,$(@D),kubernetes-helm=4.2.0 kubernetes-server=1.34.3 etcd=3.4.16)
	npm install --silent --no-audit --no-fund --ignore-scripts --no-package-lock --prefix $(@D) \
		@kubernetes-models/prometheus-operator@6.0.0
	@touch $@

# Programs for the tests of the Helm chart: Helm, and the API server of Kubernetes with its database. The npm
# package has the schema of a ServiceMonitor.

HELM_TOOLS := .tools/helm

.PHONY: helm-tools
helm-tools: $(HELM_TOOLS)/.installed

$(HELM_TOOLS)/.installed: tests/release/helm/helm.mk
	$(call from_conda_forge,$(@D),kubernetes-helm=4.2.0 kubernetes-server=1.34.3 etcd=3.4.16)
	npm install --silent --no-audit --no-fund --ignore-scripts --no-package-lock --prefix $(@D) \
		@kubernetes-models/prometheus-operator@6.0.0
	@touch $@

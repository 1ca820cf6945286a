# The compose page in containers, by Docker's engine or, where none answers, Podman's: containers/engine.sh.

CONTAINERS := .tools/containers

.PHONY: test-containers
test-containers: $(VENV)/.tests $(CONTAINERS)/bin/docker-compose
	@PATH="$(abspath $(CONTAINERS))/bin:$$PATH" sh tests/release/containers/engine.sh $(abspath .tools/engine) \
		$(BIN)/python -m pytest tests/release/containers/compose_page.py $(OPTIONS)

$(CONTAINERS)/bin/docker-compose:
	$(call from_conda_forge,$(CONTAINERS),docker-compose)

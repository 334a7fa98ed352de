# Each target measures on an idle machine, and rewrites its part of README.md. Flags go in ARGS.
.PHONY: figures engine peers isolation network proxy regression sweep

# Measures nothing: copies the headline figures to the project's README and the manual.
figures:
	go run ./internal/figures

engine isolation network:
	go run ./$@ $(ARGS)

# Only prints.
sweep:
	$(MAKE) -C .. sdks
	go run ./sweep $(ARGS)

regression:
	cd .. && tools/releases.sh last go run -C bench ./regression $(ARGS)

peers:
	go run . $(ARGS) && $(MAKE) figures

proxy: proxy/.venv/installed
	go run ./proxy $(ARGS) && $(MAKE) figures

proxy/.venv/installed: proxy/requirements.txt
	python3 -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet -r $<
	touch $@

PYTHON ?= python3
BIN := .venv/bin
PROTOS := adaptive admission_service decision due_work_service entry event_service explanation finished lane_history log_position move paused_key permit \
	policy policy_service records session_service shedding status_service traffic usage_service
protoc = $(BIN)/python -m grpc_tools.protoc -I../../proto --python_out=$(1) --pyi_out=$(1) $(PROTOS:%=admit/v1/%.proto) && \
	$(BIN)/python scripts/drop_version_check.py $(1)/admit/v1

.PHONY: build deps docs-deps generate generate-check api-check lint test test-oldest bench

build deps: .venv/installed

.venv/installed: requirements-dev.txt pyproject.toml
	test -x $(BIN)/pip || $(PYTHON) -m venv .venv
	$(BIN)/pip install --quiet --disable-pip-version-check --no-compile -r requirements-dev.txt -e .
	touch $@

docs-deps: .venv/docs-installed

.venv/docs-installed: .venv/installed ../../tools/docs/requirements.txt
	$(BIN)/pip install --quiet --disable-pip-version-check --no-compile -r ../../tools/docs/requirements.txt
	touch $@

generate: deps
	$(call protoc,src)

generate-check: deps
	@out=$$(mktemp -d) && trap 'rm -rf "$$out"' EXIT && $(call protoc,"$$out") && \
	diff -r -q --exclude='__*' "$$out/admit/v1" src/admit/v1

# `make api-check` in the repository root sets RELEASE_DIR to a release's source tree.
api-check: deps
	../../tools/compat/check-breaks.sh python $(BIN)/python scripts/api_check.py "$(RELEASE_DIR)/client/python/src" src

# The other scripts in e2e/python are older than this check.
E2E_SCRIPTS := $(wildcard ../../e2e/python/page_*.py) $(wildcard ../../e2e/python/llm_*.py) ../../e2e/selfhosted/to_gguf.py $(wildcard ../../e2e/middleware/pythonapps/*.py ../../bench/web/python/*.py ../../bench/sweep/*.py)

OTHER_SOURCES := ../../tools ../../examples

lint: docs-deps
	$(BIN)/ruff check --config pyproject.toml $(E2E_SCRIPTS)
	$(BIN)/ruff check $(OTHER_SOURCES)
	$(BIN)/ruff check .
	$(BIN)/ruff format --check . $(OTHER_SOURCES)
	$(BIN)/mypy
	$(BIN)/mypy --ignore-missing-imports ../../bench/web/python/*.py  # the Redis limiters are installed only for that benchmark
	for example in ../../examples/*/*.py ../../bench/sweep/*.py; do $(BIN)/mypy --no-error-summary $$example || exit 1; done

# The tests mostly wait, so JOBS of them run at once. SHORT=1 leaves out those that are marked as slow.
JOBS ?= 4
PYTEST = $(BIN)/pytest -q -rfEs -n $(JOBS) $(if $(SHORT),-m 'not slow')

test: deps
	$(PYTEST)

# The same tests, with the oldest libraries that pyproject.toml allows.
test-oldest: export PYTHONPATH := $(CURDIR)/.venv/oldest
test-oldest: .venv/oldest/installed
	$(BIN)/python -c 'import grpc, google.protobuf as p; assert "oldest" in grpc.__file__ and "oldest" in p.__file__'
	$(PYTEST)

.venv/oldest/installed: .venv/installed requirements-oldest.txt
	$(BIN)/pip install --quiet --disable-pip-version-check --no-compile --no-deps --upgrade --target .venv/oldest -r requirements-oldest.txt
	touch $@

bench: deps
	$(BIN)/pytest -q -s tests/bench_overhead.py

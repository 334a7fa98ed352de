PYTHON ?= python3
BIN := .venv/bin
PROTOS := adaptive admission_service decision due_work_service entry event_service explanation finished lane_history log_position move paused_key permit \
	policy policy_service records session_service shedding status_service traffic usage_service
protoc = $(BIN)/python -m grpc_tools.protoc -I../../proto --python_out=$(1) --pyi_out=$(1) $(PROTOS:%=admit/v1/%.proto) && \
	$(BIN)/python scripts/drop_version_check.py $(1)/admit/v1

.PHONY: deps docs-deps generate generate-check api-check lint test-quick test test-long test-bursts test-oldest bench

deps: .venv/installed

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
	$(BIN)/python scripts/api_check.py "$(RELEASE_DIR)/client/python/src" src

# The other scripts in e2e/python are older than this check.
E2E_SCRIPTS := $(wildcard ../../e2e/python/page_*.py) ../../e2e/python/llm_caller.py ../../e2e/selfhosted/to_gguf.py $(wildcard ../../e2e/middleware/pythonapps/*.py ../../bench/web/python/*.py)

OTHER_SOURCES := ../../tools ../../examples

lint: docs-deps
	$(BIN)/ruff check --config pyproject.toml $(E2E_SCRIPTS)
	$(BIN)/ruff check $(OTHER_SOURCES)
	$(BIN)/ruff check .
	$(BIN)/ruff format --check . $(OTHER_SOURCES)
	$(BIN)/mypy
	$(BIN)/mypy --ignore-missing-imports ../../bench/web/python/*.py  # the Redis limiters are installed only for that benchmark
	for example in ../../examples/*/*.py; do $(BIN)/mypy --no-error-summary $$example || exit 1; done

# These start Celery or Gunicorn workers, or install the package.
LONG := $(wildcard tests/test_celery*.py) tests/test_docs.py tests/test_job_control.py tests/test_jobs_guide.py tests/test_gunicorn.py

test-quick: deps
	$(BIN)/pytest -q tests/test_client.py tests/test_async.py tests/test_waiting_cases.py

test: deps
	$(BIN)/pytest -q $(LONG:%=--ignore=%)

# One target for each file, because they mostly wait and make -j can overlap them.
.PHONY: $(LONG:%=run/%)
test-long: $(LONG:%=run/%)
$(LONG:%=run/%): deps
	$(BIN)/pytest -q $(@:run/%=%)

test-bursts: deps
	ADMIT_NIGHTLY=1 $(BIN)/pytest -q tests/test_waiting.py

# The client's own tests, with the oldest libraries that pyproject.toml allows.
test-oldest: .venv/oldest/installed
	export PYTHONPATH=$(CURDIR)/.venv/oldest && $(BIN)/python -c 'import grpc, google.protobuf as p; assert "oldest" in grpc.__file__ and "oldest" in p.__file__' && \
	$(BIN)/pytest -q tests/test_client.py tests/test_async.py tests/test_quotas.py tests/test_events.py tests/test_job_control.py \
		tests/test_session.py tests/test_session_faults.py tests/test_waiting.py tests/test_fastapi.py tests/test_plans.py tests/test_job_state.py

.venv/oldest/installed: .venv/installed requirements-oldest.txt
	$(BIN)/pip install --quiet --disable-pip-version-check --no-compile --no-deps --upgrade --target .venv/oldest -r requirements-oldest.txt
	touch $@

bench: deps
	$(BIN)/pytest -q -s tests/bench_overhead.py

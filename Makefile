# Tools are pinned in tools/go.mod and built on first use, so Go is the only requirement.
# Building buf takes minutes. Set BUF to an installed buf of the pinned version to skip that.
BUF ?= $(shell tools/go-tool.sh buf)
# The scripts in tools/ run in the Python SDK's environment.
PYTHON_TOOL := client/python/.venv/bin/python -B

# Outside CI, an SDK is left out if its language is not installed.
installed = $(shell { [ "$$CI" = true ] || $(2); } >/dev/null 2>&1 && echo $(1) || echo "Skipping client/$(1): it needs $(3)." >&2)
SDKS = $(call installed,python,python3 -c 'import ensurepip; import sys; assert sys.hexversion >= 0x30f0000',Python 3.15 or later with venv) \
	$(call installed,typescript,command -v npm,Node.js and npm)
# $(call each-sdk,TARGET) makes a target of each SDK, and goes on after a failure.
each-sdk = +@code=0; for sdk in $(SDKS); do $(MAKE) -C client/$$sdk $(1) || code=1; done; exit $$code

.PHONY: help build test lint generate docs freeze dist test-go test-sdks sdks generators generate-check api-check

help:
	@awk -F ':.*## ' '/^[a-z]+:.*## / {printf "make %-10s%s\n", $$1, $$2}' Makefile
	@echo ".ci/run        install what the tests need, and run every check that a change must pass"

build: ## build admitd and admitctl into bin/
	go build -o bin/ ./cmd/...

# The SDKs install their dependencies while Go compiles. The compiler is faster with less garbage collection.
test: export GOGC ?= 400
test: build ## run the short tests of the programs and SDKs (DIR=server runs all tests of one folder)
ifeq ($(origin DIR),command line)
	@SDKS="$(SDKS)" .ci/test $(DIR)
else
	@. tools/test-env.sh && $(MAKE) --no-print-directory --keep-going -j2 test-go test-sdks
	@[ "$$CI" = true ] || echo "Slow and end-to-end tests are skipped, and so are those that lack a program such as Redis. .ci/run runs them all."
endif

# Most of a first run is compilation, so only DIR tests e2e/, bench/ and the clock's build tag, and `make lint` runs vet.
# -count=1 runs a test afresh. The test cache cannot see into the programs that a test starts.
test-go:
	go test -short -count=1 -vet=off -exec 'env -u GOGC' -p 3 $$(go list ./... | grep -v '/admit/e2e')

test-sdks:
	$(call each-sdk,test SHORT=1)

sdks:
	$(call each-sdk,build)

lint: ## run the linters and type checkers
	@unformatted=$$(gofmt -l .) && test -z "$$unformatted" || { echo "not formatted: $$unformatted"; exit 1; }
	staticcheck=$$(tools/go-tool.sh staticcheck) && for module in . bench; do \
		(cd $$module && go vet ./... && "$$staticcheck" ./...) || exit 1; done
	go mod tidy -diff && go mod tidy -C tools -diff
	$(BUF) lint
	$(call each-sdk,lint)

# MAPPERS is the generated code that copies fields to and from the storage messages.
MAPPERS := raftstore/internal/format/mapper/mapper_gen.go

# buf.gen.yaml and the mappers' go:generate line run these from bin/tools/.
generators:
	@for tool in protoc-gen-go protoc-gen-go-grpc protoc-gen-go-vtproto goverter; do tools/go-tool.sh $$tool >/dev/null || exit 1; done

generate: generators ## regenerate the protobuf code, the storage mappers, the policy schema and the references
	$(BUF) generate
	go generate ./$(dir $(MAPPERS)) ./internal/policy
	$(call each-sdk,generate)
	$(MAKE) build
	$(PYTHON_TOOL) tools/docs/references.py

generate-check: generators
	@out=$$(mktemp -d) && trap 'rm -rf "$$out"' EXIT && \
	$(BUF) generate --output "$$out" && diff -r -q --exclude='*.proto' "$$out/proto" proto
	@old=$$(mktemp) && cp $(MAPPERS) "$$old" && trap 'cp "$$old" $(MAPPERS); rm "$$old"' EXIT && \
	go generate ./$(dir $(MAPPERS)) && cmp "$$old" $(MAPPERS)
	$(call each-sdk,generate-check)
	$(MAKE) build
	$(PYTHON_TOOL) tools/docs/references.py --check

api-check:
	@test -d "$(RELEASE_DIR)" || { echo "RELEASE_DIR is not set: run tools/releases.sh last make api-check"; exit 1; }
	tools/compat/check-breaks.sh proto tools/compat/proto-breaks.sh "$(RELEASE_DIR)" $(BUF)
	tools/compat/check-breaks.sh go tools/compat/go-breaks.sh "$(RELEASE_DIR)"
	$(call each-sdk,api-check)

docs: build sdks ## build the manual, its references and the OpenAPI file into site/
	$(MAKE) -C client/python docs-deps
	$(PYTHON_TOOL) tools/docs/build_site.py

freeze: $(if $(BIN),,build) ## record what this release decides and stores, for later versions' tests (BIN=DIR uses built programs)
	raftstore/testdata/record/freeze.sh $(or $(BIN),bin)

dist: sdks ## build a release's archives, chart and packages into dist/ (TARGETS=host for this machine only)
	go test -count=1 ./internal/dev/frozen
	$(PYTHON_TOOL) tools/dist/build_dist.py $(or $(TARGETS),all)

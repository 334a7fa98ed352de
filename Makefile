# Tools are pinned in tools/go.mod and built on first use, so Go is the only requirement.
TOOL := go tool -modfile=tools/go.mod
# Building buf takes minutes. Set BUF to an installed buf of the pinned version to skip that.
BUF  ?= $(TOOL) buf

BENCHTIME ?= 1s
FUZZTIME  ?= 10s
HISTORIES ?= 100000
SEED      ?= 1
KILLS     ?= 200
LLM_CALLS ?= 1000
SOAK      ?= .
SOAK_FOR  ?= 15m

# FAST is every package outside e2e/.
FAST := $$(go list ./... | grep -v /e2e)

# BENCH_REPORT is the part of the bench/ module that has no dependencies, and so is checked with every change.
BENCH_REPORT := ./engine ./internal/...

# PROMISE is the protobuf API baseline. It is committed so that a clean clone can check it.
PROMISE := tools/api.binpb
BUILD_PROMISE = $(BUF) build --exclude-source-info --path proto/admit/v1 --path proto/admit/forward -o

# MAPPERS is the generated code that copies fields to and from the storage messages.
MAPPERS := raftstore/internal/format/mapper/mapper_gen.go

# RELEASES are the released commits, of feature levels 1 to 3. To check against one:
# make upgrade-test RELEASES=f6632de
RELEASES := d816dfa f6632de c154805d

# $(call each-release,COMMITS,COMMAND) runs a command for each commit, with its source in $release.
each-release = for commit in $(1); do ( \
	echo "release $$commit" && release=$$(mktemp -d) && trap 'rm -rf "$$release"' EXIT && \
	{ git cat-file -e $$commit || { echo "commit $$commit is missing: run git fetch --unshallow" >&2; exit 1; }; } && \
	git archive $$commit | tar -x -C "$$release" && $(2) ) || exit 1; done

# $(call python-sdk,TARGET) makes a target of the Python SDK, unless Python is missing outside CI.
python-sdk = @if [ "$$CI" = true ] || python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null; \
	then $(MAKE) -C client/python $(1); else echo "Skipping the Python SDK: it needs Python 3.11 or later with venv."; fi

# $(call typescript-sdk,TARGET) does the same for the TypeScript SDK.
typescript-sdk = @if [ "$$CI" = true ] || command -v npm >/dev/null; \
	then $(MAKE) -C client/typescript $(1); else echo "Skipping the TypeScript SDK: it needs Node.js and npm."; fi

# All test clusters share one disk, so a slow fsync can stall every member at once and unseat
# leaders. The checks for every change keep their files in memory where there is room
# (4 GiB); the nightly checks use the disk.
MEMORY_DIR := $(shell grep -qs '^tmpfs /dev/shm ' /proc/mounts && ! grep -qs ' /dev/shm .*noexec' /proc/mounts && \
	[ "$$(df -Pk /dev/shm | awk 'NR == 2 {print $$4}')" -ge 4194304 ] && echo /dev/shm)
ifneq ($(MEMORY_DIR),)
test test-all race: export TMPDIR := $(MEMORY_DIR)
endif

# Property tests draw the same inputs in every run of these checks.
test test-all race: export RAPID_SEED ?= 1

# Tests run the binaries of `make build`. Without this, each test package builds its own.
test test-all e2e k8s-test docs-test: export ADMIT_BIN_DIR := $(CURDIR)/bin

.DEFAULT_GOAL := help

##@ Development

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^##@/ {print substr($$0, 5)} /^[a-z0-9-]+:.*## / {printf "  %-16s%s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: all
all: generate lint build test ## generate, lint, build and test

.PHONY: build
build: ## build admitd and admitctl into bin/
	go build -o bin/ ./cmd/...

.PHONY: generate
generate: ## regenerate the protobuf code, the storage mappers, the policy schema and the API baseline
	$(BUF) generate
	go generate ./$(dir $(MAPPERS))
	go generate ./internal/policy
	$(call python-sdk,generate)
	$(call typescript-sdk,generate)
	@$(MAKE) --no-print-directory breaking promise

# The scripts in tools/ run in the Python SDK's environment.
PYTHON_TOOL := client/python/.venv/bin/python -B

.PHONY: dist
dist: ## build a release's archives, chart, wheels and npm packages into dist/ (TARGETS=host for this machine only)
	$(MAKE) -C client/python deps
	$(MAKE) -C client/typescript deps
	$(PYTHON_TOOL) tools/dist/build_dist.py $(or $(TARGETS),all)

.PHONY: version
version: ## copy VERSION into the manifests of the SDKs and the chart
	python3 -B tools/dist/version.py

.PHONY: docs
docs: build ## build the manual, its references and the OpenAPI file into site/ (needs Python, npm)
	$(MAKE) -C client/python docs-deps
	$(MAKE) -C client/typescript deps
	$(PYTHON_TOOL) tools/docs/build_site.py

.PHONY: promise
promise: ## overwrite the protobuf API baseline, accepting breaking changes
	$(BUILD_PROMISE) $(PROMISE)

.PHONY: e2e
e2e: build ## run only the end-to-end tests, showing their results and skips
	go test -count=1 -v -timeout 20m ./e2e/...

##@ Checks for every change (.ci/run)

# QUICK_E2E matches the end-to-end tests that `make test` has time for. test-all runs the others.
QUICK_E2E := '^Test(DocsReadme|DocsSingleNode|DocsHTTP|GoQuickStart|Kill9)$$'

# LONG are the packages that take half a minute of CPU for a few tests: simulations, step counts and the releases' logs.
LONG := internal/dev/steps internal/simulate raftstore/internal/format

# TOGETHER makes targets at the same time, which pays because the SDKs' tests mostly wait.
TOGETHER := --no-print-directory -j3 $(if $(filter output-sync,$(.FEATURES)),--output-sync)

.PHONY: test
test: build ## run the unit, SDK and quick end-to-end tests
	@$(MAKE) $(TOGETHER) test-go test-python test-quick-e2e test-typescript
	@[ "$$CI" = true ] || echo "Tests that need a missing program, such as nginx, are skipped: go test -v names them, .ci/run installs the programs."

# -count=1 because the test cache does not track the binaries that tests run. The browsers and the bursts
# run alone, since they take all of the CPU.
.PHONY: test-all
test-all: build test ## run make test, then the long tests, the conformance table and the slow end-to-end tests
	@$(MAKE) $(TOGETHER) test-long-python test-long-typescript test-long-go
	go test -count=1 -timeout 20m -skip $(QUICK_E2E)'|^TestBursts$$|^TestPage' ./e2e/...
	go test -count=1 -timeout 20m -parallel 2 -run '^TestPage' ./e2e
	go test -count=1 -timeout 20m -run '^TestBursts$$' ./e2e/conformance
	$(call python-sdk,test-oldest)

.PHONY: test-go test-quick-e2e test-python test-typescript test-long-go test-long-python test-long-typescript
test-go:
	go test -count=1 -timeout 20m $$(go list ./... | grep -v -e /e2e $(LONG:%=-e /%$$))
	go test -count=1 -tags admit_clock ./internal/clock
	cd bench && go test -count=1 $(BENCH_REPORT)
test-quick-e2e:
	go test -count=1 -timeout 20m -run $(QUICK_E2E) ./e2e/...
test-python:
	$(call python-sdk,test)
test-typescript:
	$(call typescript-sdk,test)
test-long-go:
	go test -count=1 -timeout 20m $(LONG:%=./%)
test-long-python:
	$(call python-sdk,test-long)
test-long-typescript:
	$(call typescript-sdk,test-long)

.PHONY: docs-test
docs-test: docs ## build the site, which fails on a broken link, and read it in Chromium
	ADMIT_SITE=$(CURDIR)/site go test -count=1 -run '^TestSite' ./e2e

.PHONY: release-test
release-test: ## build this machine's packages, and follow each example's page with only those (needs GoReleaser, Helm)
	$(MAKE) --no-print-directory dist TARGETS=$(or $(TARGETS),host)
	ADMIT_DIST=$(CURDIR)/dist go test -count=1 -timeout 20m -parallel 2 -run '^TestDist' ./e2e

# RACED lists the packages that start goroutines. The admitctl scripts are slow, so only
# those for its concurrent commands run with the race detector. Replaying the level 3 logs starts no
# goroutine and would take minutes, so it is left to `make test-all`.
RACED := ./client ./cmd/admitd ./internal/auth/certs ./internal/node ./internal/policy ./internal/proxy ./internal/share ./internal/sidecar ./raftstore/... ./server/...

.PHONY: race
race: ## test the concurrent packages with the race detector
	go test -race -timeout 20m -skip '^TestFrozenLogsReplay$$/^level3$$' $(RACED)
	go test -race -run '^TestScripts$$/^(exec|progress|signal|wait|work)' ./cmd/admitctl
	go test -race -run '^TestImagesAreReadBesideApply$$' ./admission

.PHONY: lint
lint: ## run gofmt, go vet, staticcheck, buf lint and the SDKs' linters
	@unformatted=$$(gofmt -l .) && test -z "$$unformatted" || { echo "not formatted: $$unformatted"; exit 1; }
	go vet ./...
	$(TOOL) staticcheck ./...
	staticcheck=$$($(TOOL) -n staticcheck) && cd bench && go vet $(BENCH_REPORT) && "$$staticcheck" $(BENCH_REPORT)
	$(BUF) lint
	$(call python-sdk,lint)
	$(call typescript-sdk,lint)

.PHONY: breaking
breaking: ## check the protobuf API for breaking changes
	$(BUF) breaking --against $(PROMISE)

# Storage messages may move between files; golden files check their bytes.
.PHONY: api-check
api-check: ## check the protobuf and Go APIs, and the SDKs' public names, against RELEASES
	@$(call each-release,$(RELEASES),\
		$(BUF) build "$$release" --exclude-path "$$release/proto/admit/storage" -o "$$release/api.binpb" && \
		$(BUF) breaking --against "$$release/api.binpb" && tools/api-check.sh "$$release")
	@$(call each-release,$(filter-out d816dfa,$(RELEASES)),$(MAKE) --no-print-directory api-check-level2 RELEASE_DIR="$$release")

# d816dfa had no Python or TypeScript SDK, and f6632de changed the API of its bench/.
.PHONY: api-check-level2
api-check-level2:
	cd bench && ../tools/api-check.sh "$(RELEASE_DIR)/bench"
	$(call python-sdk,api-check)
	$(call typescript-sdk,api-check)

.PHONY: generate-check
generate-check: ## check that the generated code and the API baseline are up to date
	@out=$$(mktemp -d) && trap 'rm -rf "$$out"' EXIT && \
	$(BUF) generate --output "$$out" && \
	diff -r -q --exclude='*.proto' "$$out/proto" proto && \
	$(BUILD_PROMISE) "$$out/api.binpb" && \
	cmp "$$out/api.binpb" $(PROMISE)
	@old=$$(mktemp) && cp $(MAPPERS) "$$old" && trap 'cp "$$old" $(MAPPERS); rm "$$old"' EXIT && \
	go generate ./$(dir $(MAPPERS)) && cmp "$$old" $(MAPPERS)
	$(call python-sdk,generate-check)
	$(call typescript-sdk,generate-check)

.PHONY: tidy-check
tidy-check: ## check that go.mod and tools/go.mod are tidy
	go mod tidy -diff
	cd tools && go mod tidy -diff

##@ Nightly checks (need an idle machine)

# NIGHTLY_IDLE check times and rates. NIGHTLY_SHARED mostly wait, so properties runs beside them at a low priority.
NIGHTLY_IDLE   := faults blast bench soak self-hosted-test
NIGHTLY_SHARED := upgrade-test k8s-test java-test dist bench-test
# These sizes keep a run short. A target that is made alone runs at its full size.
NIGHTLY_SIZES := KILLS=25 LLM_CALLS=400 BENCHTIME=200ms HISTORIES=15000 SOAK_FOR=3m SEED=0

# The pipe carries nothing. It runs both sides at once, and unlike with &, Ctrl-C stops both.
.PHONY: nightly
nightly: ## run every target in this group, continuing after a failure, and print the time of each
	@summary=$$(mktemp) && trap 'rm -f "$$summary"' EXIT; \
	run() { \
		began=$$(date +%s) result=ok; \
		$$2 $(MAKE) -j1 $$1 $(NIGHTLY_SIZES) </dev/null || result=FAILED; \
		printf '%-7s %4ds  make %s\n' $$result $$(($$(date +%s) - began)) $$1 | tee -a "$$summary"; \
	}; \
	for target in $(NIGHTLY_IDLE); do run $$target; done; \
	run properties 'nice -n 19' >&2 | for target in $(NIGHTLY_SHARED); do run $$target; done; \
	echo; cat "$$summary"; ! grep -q ^FAILED "$$summary"

E2E_BENCH := ADMIT_NIGHTLY=1 go test ./e2e -count=1 -v -timeout 2h -benchtime 1x

.PHONY: blast
blast: ## check login code latency and provider throughput during a 10,000-message blast
	$(E2E_BENCH) -run '^$$' -bench BlastVsOTP

.PHONY: faults
faults: ## run the fault scenarios at full size (KILLS=200 leader kills) and check recovery times
	$(E2E_BENCH) -run '^TestKill9' -bench . -skip BlastVsOTP -kills $(KILLS) -llm-calls $(LLM_CALLS)

# The load "release" is the Go driver, built with the client of the newest release.
.PHONY: soak
soak: ## run each SDK at full speed for SOAK_FOR=15m and check refusals and memory (SOAK=python selects loads)
	@$(call each-release,$(lastword $(RELEASES)),cp -R e2e/soak/driver "$$release/soak-driver" && \
		go build -C "$$release" -o driver ./soak-driver && \
		go test ./e2e/soak -count=1 -v -timeout 0 -benchtime 1x -bench 'Soak/($(SOAK))' -soak-for $(SOAK_FOR) -release-driver "$$release/driver")

.PHONY: self-hosted-test
self-hosted-test: e2e/selfhosted/.venv/model.gguf bench/proxy/.venv/installed ## run the proxy in front of llama.cpp and LiteLLM (needs llama-server, Python)
	ADMIT_NIGHTLY=1 go test ./e2e/selfhosted -count=1 -v -timeout 30m -run LiteLLM -benchtime 1x -bench Llama

e2e/selfhosted/.venv/model.gguf: e2e/selfhosted/requirements.txt e2e/selfhosted/to_gguf.py
	python3 -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet -r $<
	$(@D)/bin/python e2e/selfhosted/to_gguf.py $@.part
	mv $@.part $@

.PHONY: upgrade-test
upgrade-test: ## upgrade from each of RELEASES and roll back, under load (needs Python, nginx, curl)
	@$(call each-release,$(RELEASES),go build -C "$$release" -o bin/ ./cmd/... && \
		CI=true ADMIT_E2E_RELEASE="$$release/bin" go test -count=1 -v -timeout 30m ./e2e/upgrade)

.PHONY: k8s-test
k8s-test: build ## install, upgrade, scale and restore the Helm chart on a real API server, under load (needs Kubernetes, etcd, Helm)
	@$(call each-release,$(lastword $(RELEASES)),go build -C "$$release" -o bin/ ./cmd/... && \
		CI=true ADMIT_K8S_RELEASE="$$release" go test -count=1 -v -timeout 60m ./e2e/kubernetes)

.PHONY: java-test
java-test: ## compile the Java example and run it against a node (needs Maven and JDK 17)
	ADMIT_NIGHTLY=1 go test ./e2e -count=1 -v -run '^TestJavaExample$$'

.PHONY: bench
bench: ## run the Go benchmarks, except those of the blast, faults and benchmarks targets
	go test -run '^$$' -bench . -skip '^BenchmarkCost|^BenchmarkLongest' -benchmem -benchtime $(BENCHTIME) $(FAST)
	$(call python-sdk,bench)
	$(call typescript-sdk,bench)

.PHONY: bench-test
bench-test: ## vet and test the bench/ module, and check that it and its peer modules are tidy
	cd bench && go vet ./... && go test -count=1 ./...
	cd bench && go mod tidy -diff
	cd bench/etcd/server && go mod tidy -diff
	cd bench/gubernator/server && go mod tidy -diff
	cd bench/ratelimit/server && go mod tidy -diff

.PHONY: properties
properties: ## run the property tests on HISTORIES=100000 histories from SEED=1 (0 draws a seed), then the large unit tests
	go run ./internal/dev/nightly -histories $(HISTORIES) -seed $(SEED)
	ADMIT_NIGHTLY=1 go test ./admission -count=1 -timeout 1h -run '^TestOneOffTenantsLeaveTheHeapAtBase$$'
	@$(MAKE) --no-print-directory fairness

##@ On demand

.PHONY: fairness
fairness: ## check the figures in docs/profiles/README.md (properties does too)
	ADMIT_NIGHTLY=1 go test ./internal/simulate -count=1 -timeout 1h -run 'FairnessUnits|Protect|AdaptiveTargets'

.PHONY: fuzz
fuzz: ## run each fuzz test for FUZZTIME=10s
	@for pkg in $(FAST); do \
		listed=$$(go test -list '^Fuzz' $$pkg) || exit 1; \
		for name in $$(echo "$$listed" | grep '^Fuzz'); do \
			echo "$$pkg $$name" && \
			go test -run '^$$' -fuzz "^$$name\$$" -fuzztime $(FUZZTIME) $$pkg || exit 1; \
		done; \
	done

.PHONY: benchmarks
benchmarks: ## benchmark the core and update bench/README.md (needs an idle machine)
	cd bench && go run ./engine

.PHONY: bench-peers
bench-peers: ## compare admit with other systems and update bench/README.md (flags in ARGS)
	cd bench && go run . $(ARGS)

.PHONY: bench-proxy
bench-proxy: bench/proxy/.venv/installed ## compare admitd proxy with a bare proxy and LiteLLM, and update bench/README.md (flags in ARGS)
	cd bench && go run ./proxy $(ARGS)

bench/proxy/.venv/installed: bench/proxy/requirements.txt
	python3 -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet -r $<
	touch $@

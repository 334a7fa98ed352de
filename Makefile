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

# RELEASES are the released commits, of feature levels 1 to 5. To check against one:
# make upgrade-test RELEASES=f6632de
RELEASES := d816dfa f6632de c154805d 97d4fb88 03f74471

# $(call each-release,COMMITS,COMMAND) runs a command for each commit, with its source in $release.
each-release = failed=; for commit in $(1); do ( \
	echo "release $$commit" && release=$$(mktemp -d) && trap 'rm -rf "$$release"' EXIT && \
	{ git cat-file -e $$commit || { echo "commit $$commit is missing: run git fetch --unshallow" >&2; exit 1; }; } && \
	git archive $$commit | tar -x -C "$$release" && $(2) ) || failed="$$failed $$commit"; done; \
	[ -z "$$failed" ] || { echo "FAILED for the releases$$failed" >&2; exit 1; }

# $(call python-sdk,TARGET) makes a target of the Python SDK, unless Python is missing outside CI.
python-sdk = +@if [ "$$CI" = true ] || python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null; \
	then $(MAKE) -C client/python $(1); else echo "Skipping the Python SDK: it needs Python 3.11 or later with venv."; fi

# $(call typescript-sdk,TARGET) does the same for the TypeScript SDK.
typescript-sdk = +@if [ "$$CI" = true ] || command -v npm >/dev/null; \
	then $(MAKE) -C client/typescript $(1); else echo "Skipping the TypeScript SDK: it needs Node.js and npm."; fi

# All test clusters share one disk, so a slow fsync can stall every member at once and unseat
# leaders. These checks keep their files in memory where there is room (4 GiB); the benchmarks and the
# full-size fault scenarios use the disk.
MEMORY_DIR := $(shell grep -qs '^tmpfs /dev/shm ' /proc/mounts && ! grep -qs ' /dev/shm .*noexec' /proc/mounts && \
	[ "$$(df -Pk /dev/shm | awk 'NR == 2 {print $$4}')" -ge 4194304 ] && echo /dev/shm)
TESTING := check test test-slow test-all test-main-e2e replay race nightly-long nightly-e2e nightly-sdks compat-test
ifneq ($(MEMORY_DIR),)
$(TESTING): export TMPDIR := $(MEMORY_DIR)
endif

# Property tests draw the same inputs in every run of these checks.
$(TESTING): export RAPID_SEED ?= 1

# Tests run the binaries of `make build`. Without this, each test package builds its own.
$(TESTING) e2e k8s-test autoscale-test agents-test docs-test upgrade-test: export ADMIT_BIN_DIR := $(CURDIR)/bin

# -count=1 runs a test afresh. The test cache cannot see into the programs that a test starts.
GO_TEST := go test -count=1 -timeout 30m

# EVERY makes targets in turn, and TOGETHER at the same time, which pays because many tests mostly wait.
# Both go on after a failure.
EVERY    := --no-print-directory --keep-going
TOGETHER := $(EVERY) -j3 $(if $(filter output-sync,$(.FEATURES)),--output-sync)

.DEFAULT_GOAL := help

##@ Development

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^##@/ {print substr($$0, 5)} /^[a-z0-9-]+:.*## / {printf "  %-20s%s\n", $$1, $$2}' $(MAKEFILE_LIST)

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

##@ While you work

BASE ?= HEAD

# internal/dev/affected sets PACKAGES and E2E for the targets that it prints.
comma := ,
CHECKED = $(if $(PACKAGES),$(subst $(comma), ,$(PACKAGES)),./...)

# STARTS_PROGRAMS are the packages outside e2e/ whose tests run bin/admitd.
STARTS_PROGRAMS := ./cmd/admitctl

.PHONY: check check-go check-e2e
check: ## lint and test what the changes since BASE=HEAD can affect, with Go's test cache
	@args=$$(go run ./internal/dev/affected -base '$(BASE)') && if [ -n "$$args" ]; then \
		set -f && $(MAKE) $(EVERY) build && $(MAKE) $(TOGETHER) -j4 $$args; fi
check-go:
	go test -timeout 30m $(filter-out ./e2e ./e2e/% $(STARTS_PROGRAMS),$(CHECKED)) $(filter ./e2e/judge ./e2e/oracle,$(CHECKED))
check-go: $(if $(filter $(STARTS_PROGRAMS),$(CHECKED)),check-programs)
.PHONY: check-programs
check-programs:
	$(GO_TEST) $(STARTS_PROGRAMS)
check-e2e:
	$(GO_TEST) -run '^Test($(E2E))' $$(grep -lE '^func Test($(E2E))' e2e/*_test.go e2e/*/*_test.go | sed 's|^|./|; s|/[^/]*$$||' | sort -u)

.PHONY: conformance-go conformance-python conformance-typescript
conformance-go: SDKS := go
conformance-python: SDKS := python|asyncio
conformance-typescript: SDKS := typescript
conformance-go:
	$(conformance)
conformance-python:
	$(conformance)
conformance-typescript:
	$(conformance)
conformance = $(GO_TEST) -run '^TestConformance$$//^($(SDKS))$$|^TestMiddleware$$/^($(SDKS))' ./e2e/conformance ./e2e/middleware

##@ Checks for every change (.ci/run)

# QUICK_E2E are the end-to-end tests of `make test`, and MAIN_E2E the others of .ci/run. The rest run nightly.
QUICK_E2E := DocsReadme|DocsSingleNode|DocsHTTP|GoQuickStart|Kill9
MAIN_E2E  := Conformance|PermitEnds|Middleware|DocsCluster|DocsGateways|Envoy|EventsSurviveFailoverAndRestore|HelmManifests|OutboxThroughKills|WorkersBehindASidecar
MAIN_E2E  := $(MAIN_E2E)|EmbeddedProxy.*|ProxyMisbehavingProvider|ProxyStarts.*|TheLedgerEqualsTheProvidersBill
MAIN_E2E  := $(MAIN_E2E)|AgentTrafficIsBilledAsTheProviderBills|ConversationsSurviveTheFaultsOfAnAccount|DocsWebhooks|WebhookSimulationStart

# LONG are the packages that take a minute of CPU for a few tests. REPLAY is another, with the releases' logs.
LONG   := internal/dev/steps internal/simulate
REPLAY := raftstore/internal/format

# `make test` leaves the SLOW packages, the engine's SLOW_ENGINE tests and most SDK tests to test-slow.
SLOW        := admission/internal/laws cmd/admitctl internal/proxy raftstore
SLOW_ENGINE := QuotaLaws|QuotaLawsWithLongPermits|AJobThatKillsItsWorkerDiesAlone|MovesInAnyHistory

.PHONY: test
test: build ## run the quick unit, SDK and end-to-end tests
	@$(MAKE) $(TOGETHER) test-go test-quick-python test-quick-typescript test-quick-e2e test-clock test-bench-report
	@[ "$$CI" = true ] || echo "Tests that need a missing program, such as nginx, are skipped: go test -v names them, .ci/run installs the programs."

.PHONY: test-slow
test-slow: build ## run the slower unit and SDK tests
	@$(MAKE) $(TOGETHER) -j4 test-slow-go test-slow-engine test-python test-typescript

.PHONY: test-go test-slow-go test-slow-engine test-clock test-bench-report test-quick-e2e
test-go:
	$(GO_TEST) -skip '^Test($(SLOW_ENGINE))$$' $$(go list ./... | grep -v -e /e2e $(patsubst %,-e /admit/%$$,$(SLOW) $(LONG) $(REPLAY)))
test-slow-go:
	$(GO_TEST) $(SLOW:%=./%)
test-slow-engine:
	$(GO_TEST) -run '^Test($(SLOW_ENGINE))$$' ./admission
test-clock:
	$(GO_TEST) -tags admit_clock ./internal/clock
test-bench-report:
	cd bench && $(GO_TEST) $(BENCH_REPORT)
test-quick-e2e:
	$(GO_TEST) -run '^Test($(QUICK_E2E))$$' ./e2e ./e2e/conformance

.PHONY: test-quick-python test-quick-typescript test-python test-typescript
test-quick-python:
	$(call python-sdk,test-quick)
test-quick-typescript:
	$(call typescript-sdk,test-quick)
test-python:
	$(call python-sdk,test)
test-typescript:
	$(call typescript-sdk,test)

# Targets that run at the same time must not each install an SDK.
.PHONY: python-deps typescript-build
lint-python test-quick-python test-python test-long-python conformance-python: python-deps
lint-typescript test-quick-typescript test-typescript test-long-typescript conformance-typescript: typescript-build
python-deps:
	$(call python-sdk,deps)
typescript-build:
	$(call typescript-sdk,build)

.PHONY: replay
replay: ## replay the logs of every release, and test the storage formats
	$(GO_TEST) ./$(REPLAY)

.PHONY: test-main-e2e
test-main-e2e: build ## run the SDK and middleware tables and the main end-to-end tests
	$(GO_TEST) -p 1 -run '^Test($(MAIN_E2E))$$' ./e2e ./e2e/conformance ./e2e/deploy ./e2e/middleware
	$(GO_TEST) -run '^TestPage$$' ./e2e # alone: beside the others, Chromium gets too little CPU to load a page

# RACED lists the packages that start goroutines. The admitctl scripts are slow, so only those for its concurrent
# commands run with the race detector. Replaying the releases' logs starts no goroutine: nightly-long does that
# with the race detector for levels 1 and 2, and later levels would take too long.
RACED := ./client ./cmd/admitd ./internal/auth/certs ./internal/node ./internal/outage ./internal/policy ./internal/proxy ./internal/share ./internal/sidecar ./raftstore/... ./server/...

# The Go client's tests with hundreds of waiting calls take ten times as long with the race detector, so test-bursts does that.
CLIENT_BURSTS := RequestsThatWaitInTheClient|BacklogFailsTogetherInAnOutage|WaitsOutliveSessions|AWaitWithoutRoomCollectsALostGrant|WaitingCallsBeyondTheLimitStayOnSessions

.PHONY: race race-packages race-admitctl race-engine
race: ## test the concurrent packages with the race detector
	go build -race ./cmd/... # once, since the three would each compile it
	@$(MAKE) $(TOGETHER) race-packages race-admitctl race-engine
race-packages:
	$(GO_TEST) -race -skip '^Test(FrozenLogsReplay|$(CLIENT_BURSTS))$$' $(RACED)
race-admitctl:
	$(GO_TEST) -race -run '^TestScripts$$/^(exec|progress|signal|wait|work)' ./cmd/admitctl
race-engine:
	$(GO_TEST) -race -run '^TestImagesAreReadBesideApply$$' ./admission

.PHONY: lint lint-go lint-bench lint-proto lint-python lint-typescript
lint: ## run gofmt, go vet, staticcheck, buf lint and the SDKs' linters
	@$(MAKE) $(TOGETHER) lint-go lint-bench lint-proto lint-python lint-typescript
lint-go:
	@unformatted=$$(gofmt -l .) && test -z "$$unformatted" || { echo "not formatted: $$unformatted"; exit 1; }
	go vet $(CHECKED)
	$(TOOL) staticcheck $(CHECKED)
lint-bench:
	staticcheck=$$($(TOOL) -n staticcheck) && cd bench && go vet $(BENCH_REPORT) && "$$staticcheck" $(BENCH_REPORT)
lint-proto:
	$(BUF) lint
lint-python:
	$(call python-sdk,lint)
lint-typescript:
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

# Each part takes less than 45 minutes on two cores, and can run alone: make nightly-e2e
NIGHTLY := nightly-long nightly-e2e nightly-sdks nightly-release nightly-upgrade nightly-compat nightly-k8s nightly-autoscale nightly-faults nightly-soak nightly-bench nightly-properties
# These sizes keep a part short. A target that is made alone runs at its full size.
NIGHTLY_SIZES := KILLS=25 LLM_CALLS=400 BENCHTIME=200ms HISTORIES=15000 SOAK_FOR=3m SEED=0
part = @$(MAKE) $(EVERY) -j1 $(NIGHTLY_SIZES)

.PHONY: nightly $(NIGHTLY)
nightly: ## run every part below, continuing after a failure, and print the time of each
	@summary=; for part in $(NIGHTLY); do \
		began=$$(date +%s) result=ok; \
		$(MAKE) --no-print-directory $$part </dev/null || result=FAILED; \
		summary="$$summary$$(printf '%-7s %4ds  make %s' $$result $$(($$(date +%s) - began)) $$part)\n"; \
	done; \
	printf "\n$$summary"; case $$summary in *FAILED*) exit 1; esac

nightly-long: ## simulations, step counts, and the replay with the race detector
	$(part) test-long-go race-replay
nightly-e2e: build ## the end-to-end tests that .ci/run leaves out, and agents-test
	$(part) test-other-e2e test-browser agents-test
nightly-sdks: build ## the SDKs' long tests, Python on its oldest libraries, and the bursts
	$(part) test-long-python test-long-typescript test-oldest-python test-bursts
nightly-release: ## docs-test, release-test, dist and java-test
	$(part) docs-test release-test dist java-test
nightly-upgrade: ## upgrade-test
	$(part) upgrade-test
nightly-compat: ## compat-test
	$(part) compat-test
nightly-k8s: ## k8s-test
	$(part) k8s-test
nightly-autoscale: ## autoscale-test
	$(part) autoscale-test
nightly-faults: ## faults and blast
	$(part) faults blast
nightly-soak: ## soak and self-hosted-test
	$(part) soak self-hosted-test
nightly-bench: ## bench and bench-test
	$(part) bench bench-test
nightly-properties: ## properties, from a new seed
	$(part) properties

# The browsers and the bursts run apart from other tests, because they take all of the CPU.
.PHONY: test-long-go race-replay test-other-e2e test-browser test-long-python test-long-typescript test-oldest-python test-bursts
test-long-go:
	$(GO_TEST) $(LONG:%=./%)
race-replay:
	$(GO_TEST) -race -run '^TestFrozenLogsReplay$$/^level[12]$$' ./$(REPLAY)
test-other-e2e:
	$(GO_TEST) -p 1 -skip '^Test($(QUICK_E2E)|$(MAIN_E2E)|Page.*|Bursts)$$' ./e2e/...
test-browser:
	$(GO_TEST) -parallel 2 -run '^TestPage.' ./e2e
test-long-python:
	$(call python-sdk,test-long)
test-long-typescript:
	$(call typescript-sdk,test-long)
test-oldest-python:
	$(call python-sdk,test-oldest)
test-bursts:
	$(GO_TEST) -run '^TestBursts$$' ./e2e/conformance
	$(GO_TEST) -race -run '^Test($(CLIENT_BURSTS))$$' ./client
	$(call python-sdk,test-bursts)
	$(call typescript-sdk,test-bursts)
	ADMIT_NIGHTLY=1 $(GO_TEST) ./e2e/middleware

##@ Parts of the nightly checks

.PHONY: test-all
test-all: ## run every test that needs no idle machine: test, test-slow, replay, all end-to-end tests and the long tests
	@$(MAKE) $(EVERY) -j1 test test-slow replay test-main-e2e test-long-go nightly-e2e nightly-sdks

.PHONY: docs-test
docs-test: docs ## build the site, which fails on a broken link, and read it in Chromium
	ADMIT_SITE=$(CURDIR)/site go test -count=1 -run '^TestSite' ./e2e

.PHONY: release-test
release-test: e2e/packagers/node_modules/.package-lock.json ## build this machine's packages, and follow each example's page with only those (needs GoReleaser, Helm)
	$(MAKE) --no-print-directory dist TARGETS=$(or $(TARGETS),host)
	ADMIT_DIST=$(CURDIR)/dist go test -count=1 -timeout 20m -parallel 2 -run '^TestDist' ./e2e

# The install scripts of pnpm and Bun put their programs in place.
e2e/packagers/node_modules/.package-lock.json: e2e/packagers/package-lock.json
	cd e2e/packagers && npm ci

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

.PHONY: agents-test
agents-test: build e2e/agents/node_modules/.package-lock.json ## run Codex through the proxy, against a mock and without a network (needs Linux, npm)
	ADMIT_AGENTS_MODULES=$(CURDIR)/e2e/agents/node_modules $(GO_TEST) -v ./e2e/agents

e2e/agents/node_modules/.package-lock.json: e2e/agents/package-lock.json
	cd e2e/agents && npm ci --ignore-scripts

.PHONY: upgrade-test
upgrade-test: build ## upgrade from each of RELEASES and roll back under load, and follow its README on its data (needs Python, nginx, curl)
	@$(call each-release,$(RELEASES),go build -C "$$release" -o bin/ ./cmd/... && \
		CI=true ADMIT_E2E_RELEASE="$$release/bin" go test -count=1 -v -timeout 30m ./e2e/upgrade)

.PHONY: compat-test
compat-test: build python-deps typescript-build ## run the last release's own tests against today's product (PARTS="go python" selects parts)
	@$(call each-release,$(lastword $(RELEASES)),\
		$(PYTHON_TOOL) tools/compat/run_tests.py $$commit "$$release" $(PARTS) --runner-args="$$ARGS")

.PHONY: k8s-test
k8s-test: build ## install, upgrade, scale and restore the Helm chart on a real API server, under load (needs Kubernetes, etcd, Helm)
	@$(call each-release,$(lastword $(RELEASES)),go build -C "$$release" -o bin/ ./cmd/... && \
		CI=true ADMIT_K8S_RELEASE="$$release" go test -count=1 -v -timeout 60m ./e2e/kubernetes)

.PHONY: autoscale-test
autoscale-test: build ## scale workers to zero and back with KEDA and an HPA, which it builds first (needs Kubernetes, etcd, Helm, Prometheus)
	e2e/kubernetes/build-autoscalers.sh bin/autoscalers
	CI=true ADMIT_K8S_AUTOSCALERS=$(CURDIR)/bin/autoscalers $(GO_TEST) -v -run '^TestAutoscalers$$' ./e2e/kubernetes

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
	ADMIT_NIGHTLY=1 go test ./internal/simulate -count=1 -timeout 1h -run 'FairnessUnits|Protect|AdaptiveTargets|DeadEndpoints'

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
	cd bench && go run . $(ARGS) && go run ./internal/figures

.PHONY: figures
figures: ## copy the headline figures of bench/README.md to the README and the manual
	cd bench && go run ./internal/figures

.PHONY: bench-isolation
bench-isolation: ## measure how much floods delay light callers, and update bench/README.md (flags in ARGS)
	cd bench && go run ./isolation $(ARGS)

.PHONY: bench-proxy
bench-proxy: bench/proxy/.venv/installed ## compare admitd proxy with a bare proxy and LiteLLM, and update bench/README.md (flags in ARGS)
	cd bench && go run ./proxy $(ARGS) && go run ./internal/figures

bench/proxy/.venv/installed: bench/proxy/requirements.txt
	python3 -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet -r $<
	touch $@

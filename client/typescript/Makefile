.PHONY: build deps generate generate-check api-check lint test bench

build: dist/index.js
deps: node_modules/.package-lock.json

node_modules/.package-lock.json: package-lock.json
	npm ci --ignore-scripts

dist/index.js: node_modules/.package-lock.json tsconfig.json $(wildcard src/*.ts src/*/*.ts)
	node_modules/.bin/tsc

generate: deps
	node scripts/generate.mjs >src/generated.ts

generate-check: deps
	node scripts/generate.mjs | diff src/generated.ts -

# `make api-check` in the repository root sets RELEASE_DIR to a release's source tree.
api-check: deps
	../../tools/compat/check-breaks.sh typescript node scripts/api-check.mjs "$(RELEASE_DIR)/client/typescript"

# The build is the type check. The web UI has no tools of its own, so it is linted here.
lint: build
	node_modules/.bin/eslint .
	node_modules/.bin/tsc --ignoreConfig --noEmit --allowJs --strict --skipLibCheck --module nodenext --target es2025 --types node scripts/api-check.mjs
	node_modules/.bin/tsc --ignoreConfig --noEmit --strict --skipLibCheck --module nodenext --target es2025 test/types.mts
	node_modules/.bin/tsc --ignoreConfig --noEmit --strict --skipLibCheck --module nodenext --target es2025 --types node ../../bench/sweep/tasks.mts
	node_modules/.bin/tsc --project ../../examples
	cd ../../examples && "$(CURDIR)/node_modules/.bin/eslint" --config "$(CURDIR)/eslint.config.mjs" .
	cd ../../bench && "$(CURDIR)/node_modules/.bin/eslint" --config "$(CURDIR)/eslint.config.mjs" web/typescript sweep
	cd ../.. && "$(CURDIR)/node_modules/.bin/eslint" --config "$(CURDIR)/eslint.page.mjs" internal/webui/assets cmd/admitctl/internal/simulate/htmlreport

# The tests mostly wait, so JOBS files run at once. SHORT=1 leaves out the tests that are marked as slow.
JOBS ?= 4
NODE_TEST = ADMIT_SHORT=$(SHORT) node --test --test-concurrency=$(JOBS)

test: build
	@bin=$$(mktemp -d) && trap 'rm -rf "$$bin"' EXIT && $(WITH_BINARIES) sh -c \
		'$(NODE_TEST) test/*.test.mjs $(if $(SHORT),,&& BULLMQ=bullmq6 $(NODE_TEST) test/bullmq*.test.mjs)'

bench: build
	@bin=$$(mktemp -d) && trap 'rm -rf "$$bin"' EXIT && $(WITH_BINARIES) node scripts/bench.mjs

WITH_BINARIES = $(if $(ADMIT_BIN_DIR),,go build -C ../.. -o "$$bin/" ./cmd/... && ADMIT_BIN_DIR="$$bin")

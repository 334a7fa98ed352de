#!/usr/bin/env bash
# Builds KEDA and prometheus-adapter into the directory $1, for `.ci/nightly autoscale`.
# Each is built inside its own module: `go install` refuses KEDA's replace directives.
set -euo pipefail
keda=github.com/kedacore/keda/v2@v2.17.2
adapter=sigs.k8s.io/prometheus-adapter@v0.12.0

mkdir -p "$1"
out=$(cd "$1" && pwd)
export CGO_ENABLED=0 GOFLAGS=-mod=readonly
cd / # outside admit's module

source_of() { go mod download "$1" && go list -m -f '{{.Dir}}' "$1"; }

# build MODULE PACKAGE NAME compiles without optimization, which is quicker.
build() {
	local source
	source=$(source_of "$1")
	go build -C "$source" -buildvcs=false -gcflags='all=-N -l -dwarf=false' -ldflags='-s -w' -o "$out/$3" "$2"
}

build $keda ./cmd/operator keda-operator
build $keda ./cmd/adapter keda-metrics-server
build $adapter ./cmd/adapter prometheus-adapter
install -D -m 644 -t "$out/keda-crds" "$(source_of $keda)"/config/crd/bases/*.yaml

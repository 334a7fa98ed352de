#!/usr/bin/env bash
# Builds a tool that tools/go.mod pins into bin/tools/, and prints its path. Unlike `go tool`, `go build` obeys
# GOFLAGS, so the tools share their compiled libraries with the programs.
#
#   tools/go-tool.sh staticcheck
set -euo pipefail
cd "$(dirname "$0")"
name=${1:?usage: tools/go-tool.sh NAME}
package=$(go list tool | grep "/$name\$") || { echo "tools/go.mod pins no tool named $name" >&2 && exit 1; }
go build -o ../bin/tools/ "$package"
realpath "../bin/tools/$name"

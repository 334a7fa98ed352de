#!/usr/bin/env bash
# Fails if the exported Go API of this module or of bench/ is incompatible with a released source tree.
# Usage, from the repository root: tools/api-check.sh RELEASE_DIR
set -euo pipefail

release=${1:?usage: tools/api-check.sh RELEASE_DIR}
module=$(go list -m)
apidiff=$(go tool -modfile=tools/go.mod -n apidiff)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# changes DIR prints the incompatible changes in a module. apidiff exits with 0 whatever it finds.
changes() {
	local path
	path=$(go list -C "$1" -m)
	(cd "$release/$1" && "$apidiff" -m -w "$work/release.api" "$path")
	(cd "$1" && "$apidiff" -m -incompatible "$work/release.api" "$path" 2> >(sed '/^Ignoring internal package /d' >&2))
}
changes . >"$work/changes"
changes bench >>"$work/changes"

# apidiff reports a type that moved behind an alias as a break, also wherever it is used.
# So apicheck judges the engine and the packages that import it instead.
engine=$(go list -C "$release" -f '{{if ne .Name "main"}}{{.ImportPath}} {{join .Imports " "}} {{end}}' ./... |
	awk -v engine="$module/admission " 'index($0, engine) && $1 !~ /\/internal\// {print $1}')
failed=0
go run ./internal/dev/apicheck "$release" $engine || failed=1
sed "s|^$module\(.*\)|^- \\\\.\1(/internal/[a-z/]+)?\\\\.|" <<<"$engine" >"$work/allowed"

# A new RPC adds a method to the generated gRPC interfaces.
echo '^- \./proto/[a-z0-9/]+\.[A-Za-z]+Service(Client|Server)\.[A-Za-z0-9]+: added$' >>"$work/allowed"
if grep -Ev -f "$work/allowed" "$work/changes" || [ $failed = 1 ]; then
	echo "api-check: these changes break the released Go API; keep the old declarations and add new ones" >&2
	exit 1
fi

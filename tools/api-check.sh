#!/usr/bin/env bash
# Fails if the exported API of the Go module in the working directory is incompatible with a release.
# Usage: tools/api-check.sh RELEASED_MODULE_DIR
set -euo pipefail

release=${1:?usage: tools/api-check.sh RELEASED_MODULE_DIR}
root=$(cd "$(dirname "$0")/.." && pwd)
module=$(go list -m)
apidiff=$(go tool -C "$root" -modfile=tools/go.mod -n apidiff)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
failed=0

# apidiff exits with 0 whatever it finds.
(cd "$release" && "$apidiff" -m -w "$work/release.api" "$module")
"$apidiff" -m -incompatible "$work/release.api" "$module" >"$work/changes" \
	2> >(sed '/^Ignoring internal package /d' >&2)

# A new RPC adds a method to the generated gRPC interfaces.
echo '^- \./proto/[a-z0-9/]+\.[A-Za-z]+Service(Client|Server)\.[A-Za-z0-9]+: added$' >"$work/ignored"

# apidiff reports a type that moved behind an alias as a break, also wherever it is used.
# So apicheck judges the engine and the packages that import it instead.
engine=$(go list -C "$release" -f '{{if ne .Name "main"}}{{.ImportPath}} {{join .Imports " "}} {{end}}' ./... |
	awk -v engine="$module/admission " 'index($0, engine) && $1 !~ /\/internal\// {print $1}')
if [ -n "$engine" ]; then
	go run "$root/internal/dev/apicheck" "$release" $engine || failed=1
	for pkg in $engine; do
		echo "^- \.${pkg#"$module"}\." >>"$work/ignored"
	done
fi

if grep -Ev -f "$work/ignored" "$work/changes" || [ $failed = 1 ]; then
	echo "api-check: these changes break the released Go API; keep the old declarations and add new ones" >&2
	exit 1
fi

#!/usr/bin/env bash
# Fails if the exported Go API is incompatible with a released source tree.
# Usage, from the repository root: tools/api-check.sh RELEASE_DIR
set -euo pipefail

release=${1:?usage: tools/api-check.sh RELEASE_DIR}
module=$(go list -m)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

go build -modfile=tools/go.mod -o "$work/apidiff" golang.org/x/exp/cmd/apidiff
(cd "$release" && "$work/apidiff" -m -w "$work/release.api" "$module")
"$work/apidiff" -m -incompatible "$work/release.api" "$module" >"$work/changes" \
	2> >(sed '/^Ignoring internal package /d' >&2)

# apidiff exits with 0 whatever it finds. The one allowed change is a new RPC, which
# adds a method to the generated gRPC interfaces.
new_rpc='^- \./proto/[a-z0-9/]+\.[A-Za-z]+Service(Client|Server)\.[A-Za-z0-9]+: added$'
if grep -Ev "$new_rpc" "$work/changes"; then
	echo "api-check: these changes break the released Go API; keep the old declarations and add new ones" >&2
	exit 1
fi

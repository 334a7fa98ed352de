#!/usr/bin/env bash
# Prints the changes that break the Go SDK or the generated Go API of a release, one on each line.
# Usage, in the repository's root: tools/compat/go-breaks.sh RELEASE_DIR
set -euo pipefail

release=${1:?usage: tools/compat/go-breaks.sh RELEASE_DIR}
module=$(go list -m)
apidiff=$(tools/go-tool.sh apidiff)
api=$(mktemp)
trap 'rm -f "$api"' EXIT

packages=$(go list -C "$release" ./client/... ./proto/admit/v1 | grep -v /internal/)
for package in $packages; do
	dir=${package#"$module/"}
	if [ ! -d "$dir" ]; then
		echo "$dir: removed"
		continue
	fi
	(cd "$release" && "$apidiff" -w "$api" "$package")
	# A new RPC adds a method to the generated gRPC interfaces, which is not a break.
	"$apidiff" -incompatible "$api" "$package" |
		sed -E -e '/^- [A-Za-z]+Service(Client|Server)\.[A-Za-z0-9]+: added$/d' -e "s|^- |$dir.|"
done

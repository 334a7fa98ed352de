#!/usr/bin/env bash
# Prints the changes that break the protobuf API of a release, one on each line.
# Usage, in the repository's root: tools/compat/proto-breaks.sh RELEASE_DIR BUF_COMMAND...
set -euo pipefail

release=${1:?usage: tools/compat/proto-breaks.sh RELEASE_DIR BUF_COMMAND...}
shift
api=$(mktemp)
trap 'rm -f "$api"' EXIT

# Storage messages may move between files; golden files check their bytes.
"$@" build "$release" --exclude-path "$release/proto/admit/storage" -o "$api#format=binpb"
# buf exits with 100 if it finds a break. Positions are dropped, because any edit moves them.
{ "$@" breaking --against "$api#format=binpb" || [ $? -eq 100 ]; } | sed -E 's/^[^:]*:[0-9]+:[0-9]+://'

#!/usr/bin/env bash
# Freezes the feature level of the release that VERSION names; see README.md. `make freeze` runs it.
#
#   raftstore/testdata/record/freeze.sh BIN_DIR
set -euo pipefail
fail() { echo "freeze: $*" >&2 && exit 1; }

bin=$(cd "${1:?usage: freeze.sh BIN_DIR}" && pwd)
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../../.." && pwd)
cd "$root"
for program in curl jq python3 zstd; do
	command -v "$program" >/dev/null || fail "$program is missing; install it"
done

version=$(cat VERSION)
newest=$(grep -m 1 -A 2 '^## ' CHANGELOG.md | tr '\n' ' ')
[[ $newest =~ ^"## $version - "[0-9-]{10}"  Feature level "([0-9]+) ]] ||
	fail "the newest section of CHANGELOG.md is not $version with a date and a feature level; edit it and VERSION first"
level=${BASH_REMATCH[1]}
format=raftstore/internal/format/testdata/level$level
export bin here root version level format

# frozen_files prints the release's files that exist.
frozen_files() {
	local pattern
	for pattern in "$format" "raftstore/testdata/level$level-*" "internal/dev/archtest/testdata/constants/level$level.txt" \
		"internal/auth/tokens/testdata/tokens-$version.*" "cmd/admitd/internal/sidecar/testdata/permits-$version.*"; do
		compgen -G "$pattern" || true
	done
}
[ -z "$(frozen_files)" ] || fail "level $level or version $version has frozen files, and they must not change:"$'\n'"$(frozen_files)"

# A failed or interrupted run leaves no file, so it can be repeated.
trap 'frozen_files | xargs -r rm -r' EXIT
"$here/files.sh"
"$here/killed.sh"
"$here/logs.sh"
ADMIT_FREEZE_LEVEL=$level go test -count=1 -run "^TestFrozen(Release|Killed|Backup|File)/^(level$level|$version|testdata)" \
	./raftstore ./raftstore/internal/format ./internal/auth/tokens ./cmd/admitd/internal/sidecar
ADMIT_FREEZE_LEVEL=$level go test -count=1 -run '^TestFrozenConstants$' ./internal/dev/archtest
trap - EXIT

echo "Level $level is frozen. Read the listings among these files, and commit them all:"
frozen_files

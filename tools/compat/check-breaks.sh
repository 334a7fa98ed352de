#!/usr/bin/env bash
# Runs a command that prints an API's breaks, and fails unless accepted-breaks.txt lists exactly those.
# Usage: check-breaks.sh proto|go|python|typescript COMMAND...
set -euo pipefail

api=${1:?usage: check-breaks.sh proto|go|python|typescript COMMAND...}
shift
list=$(dirname "$0")/accepted-breaks.txt
export LC_ALL=C

if grep -Ev '^(#|$|(proto|go|python|typescript): )' "$list" >&2; then
	echo "api-check: start these lines of tools/compat/accepted-breaks.txt with proto:, go:, python: or typescript:" >&2
	exit 1
fi
found=$("$@" | sed "s/^/$api: /" | sort -u)
accepted=$(sed -n "/^$api: /p" "$list" | sort -u)
new=$(comm -23 <(echo "$found") <(echo "$accepted"))
stale=$(comm -13 <(echo "$found") <(echo "$accepted"))

[ -z "$new" ] || printf '%s\n' "$new" \
	"api-check: these changes break the last release's API; undo them, or list them in tools/compat/accepted-breaks.txt and CHANGELOG.md" >&2
[ -z "$stale" ] || printf '%s\n' "$stale" \
	"api-check: these lines of tools/compat/accepted-breaks.txt match no break; remove them" >&2
[ -z "$new$stale" ]

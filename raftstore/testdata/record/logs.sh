#!/usr/bin/env bash
# Records the logs of this checkout's feature level into raftstore/internal/format/testdata. Run files.sh first.
#
#   raftstore/testdata/record/logs.sh LEVEL
set -euo pipefail
level=${1:?usage: logs.sh LEVEL}
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for archive in raftstore/testdata/level"$level"-*datadir.tar.zst; do
	dir=$work/nodes/$(basename "$archive" .tar.zst)
	mkdir -p "$dir"
	tar -xf "$archive" -C "$dir"
done

# The overlay changes no file of the checkout.
sed 's/^func (s \*State) Apply(.*{$/& OnApply(s, e)/' admission/apply.go >"$work/apply.go"
echo 'var OnApply = func(*State, Entry) {}' >>"$work/apply.go"
cat >"$work/overlay.json" <<END
{"Replace": {
	"admission/apply.go": "$work/apply.go",
	"admission/hook_test.go": "$here/hook_admission_test.go",
	"raftstore/hook.go": "$here/hook_raftstore.go"
}}
END
go test -c -overlay "$work/overlay.json" -o "$work/admission.test" ./admission
export RECORD_TO=$work/entries RECORD_NODES=$work/nodes
(cd admission && "$work/admission.test" -test.short -test.parallel 1 -rapid.seed 1 -rapid.checks 1) ||
	echo "Only tests that count allocations may fail above, because the hook allocates."

# The checkpoints come from the engine without the hook.
go test -count=1 -v ./raftstore/internal/format -run '^TestRecordLogs$' -record "$RECORD_TO"

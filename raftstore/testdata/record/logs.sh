#!/usr/bin/env bash
# Records the logs of this checkout's feature level, and checks that they depend on each of its rules. freeze.sh runs it
# after files.sh.
set -euo pipefail
: "${root:?run make freeze}" "${here:?}" "${level:?}"
cd "$root"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for archive in raftstore/testdata/level"$level"-*datadir.tar.zst; do
	dir=$work/nodes/$(basename "$archive" .tar.zst)
	mkdir -p "$dir"
	tar -xf "$archive" -C "$dir"
done

# The overlay changes no file of the checkout. It adds a hook to Apply, and moves the rule in $POSTPONE_RULE to the next level.
mapfile -t rules < <(sed -n "s/^\t\([a-zA-Z0-9]*\): *Level$level,\$/\1/p" admission/feature_level.go)
sed 's/^func (s \*State) Apply(.*{$/& OnApply(s, e)/' admission/apply.go >"$work/apply.go"
cat >"$work/hook.go" <<END
package admission
import "os"
var OnApply = func(*State, Entry) {}
func init() {
	switch os.Getenv("POSTPONE_RULE") {
$(for rule in "${rules[@]}"; do echo "case \"$rule\": ruleLevels[$rule]++"; done)
	}
}
END
scenario=cmd/admitctl/internal/scenario
cat >"$work/overlay.json" <<END
{"Replace": {
	"admission/apply.go": "$work/apply.go",
	"admission/hook.go": "$work/hook.go",
	"admission/hook_test.go": "$here/hook_admission_test.go",
	"$scenario/hook_test.go": "$here/hook_scenario_test.go"
}}
END
go test -c -overlay "$work/overlay.json" -o "$work/" ./admission "./$scenario" ./raftstore/internal/format

export RECORD_TO=$work/entries RECORD_NODES=$work/nodes
(cd admission && "$work/admission.test" -test.short -test.parallel 1 -test.skip '^TestRecord(Histories|Nodes)$' -rapid.seed 1 -rapid.checks 1) ||
	echo "Only two kinds of test may fail above: those that count allocations, as the hook allocates, and those that need many histories."
(cd admission && "$work/admission.test" -test.run '^TestRecord(Histories|Nodes)$')
(cd "$scenario" && "$work/scenario.test" -test.run '^TestRecordScenarios$')

# The checkpoints come from the engine without the overlay.
go test -count=1 -v ./raftstore/internal/format -run '^TestRecordLogs$' -record "$RECORD_TO"

cd raftstore/internal/format
replay() { "$work/format.test" -test.failfast -test.run "^TestFrozenLogsReplay\$/^level$level\$/././$1"; }
replay .
unnoticed=()
for rule in "${rules[@]}"; do
	if POSTPONE_RULE=$rule replay '^continuous$' >"$work/replay.log"; then
		unnoticed+=("$rule")
	else
		echo "without $rule: $(grep -o -m 1 'FAIL: .*/continuous' "$work/replay.log")"
	fi
done
if [ ${#unnoticed[@]} -gt 0 ]; then
	echo "no log depends on ${unnoticed[*]}; add a scenario, or a short test in package admission, that does (see limits in recorder.go)" >&2
	exit 1
fi

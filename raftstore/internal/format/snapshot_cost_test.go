package format

import (
	"bytes"
	"strconv"
	"testing"

	"github.com/admitd/admit/admission"
)

// An allocation more for each of ten million entries is gigabytes, and seconds of a start.
func TestSnapshotsAllocateLittleForAnEntry(t *testing.T) {
	const entries = 10_000
	schedule := &admission.Schedule{Pool: "mail"}
	for i := range entries {
		schedule.Entries = append(schedule.Entries, admission.EntrySpec{Tenant: "acme", Key: strconv.Itoa(i)})
	}
	st := admission.New()
	st.Apply(admission.Entry{Index: 1, Ops: []admission.Op{admission.ApplyPolicy{Policy: testPolicy()}, schedule}})
	each := func(do func() error) int {
		return int(testing.AllocsPerRun(1, func() {
			if err := do(); err != nil {
				t.Fatal(err)
			}
		})) / entries
	}
	var file bytes.Buffer
	written := each(func() error {
		file.Reset()
		return WriteSnapshot(&file, st.Snapshot(), 0)
	})
	read := each(func() error {
		_, _, err := ReadSnapshot(bytes.NewReader(file.Bytes()))
		return err
	})
	if written != 0 || read != 3 {
		t.Errorf("%d allocations to write an entry and %d to read it, want 0 and 3", written, read)
	}
}

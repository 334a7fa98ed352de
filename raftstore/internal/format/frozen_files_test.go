package format

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/admitd/admit/admission"
)

// The level 2 release wrote these files; see testdata/level2/README.md.

func TestFrozenSnapshotsRestore(t *testing.T) {
	for name, want := range map[string]Check{
		"node-snapshot.bin":     {Index: 16391, Digest: 0xa6d8f54bf5cf3c63},
		"restored-snapshot.bin": {Index: 58},
	} {
		t.Run(name, func(t *testing.T) {
			file := readFrozenFile(t, name)
			state, digest, err := ReadSnapshot(bytes.NewReader(file))
			if err != nil {
				t.Fatal(err)
			}
			if got := (Check{state.Index(), digest}); got != want {
				t.Errorf("index and result digest are %#v, want %#v", got, want)
			}
			if got, want := stateHash(t, state, digest), snapshotContentHash(t, file); got != want {
				t.Errorf("the restored state has snapshot hash %s, but the file has %s", got, want)
			}
		})
	}
}

// `admitd restore` wrote restored-snapshot.bin from level2-backup.bin.
func TestFrozenBackupForksAsReleased(t *testing.T) {
	const firstFence = 1798272078966064 // as that run reported it
	backup := readFrozenFile(t, "level2-backup.bin")
	state, err := ReadBackup(bytes.NewReader(backup), int64(len(backup)))
	if err != nil {
		t.Fatal(err)
	}
	state.Fork(firstFence)
	if got, want := stateHash(t, state, 0), snapshotContentHash(t, readFrozenFile(t, "restored-snapshot.bin")); got != want {
		t.Errorf("the forked state has snapshot hash %s, want %s", got, want)
	}
}

func stateHash(t *testing.T, state *admission.State, digest uint64) string {
	t.Helper()
	var snapshot bytes.Buffer
	if err := WriteSnapshot(&snapshot, state.Snapshot(), digest); err != nil {
		t.Fatal(err)
	}
	return snapshotContentHash(t, snapshot.Bytes())
}

func readFrozenFile(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", "level2", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

package format

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/dev/frozen"
)

// The releases wrote these files; see raftstore/testdata/record/README.md.

func TestFrozenSnapshotsRestore(t *testing.T) {
	for name, want := range map[string]Check{
		"level2/node-snapshot.bin":     {Index: 16391, Digest: 0xa6d8f54bf5cf3c63},
		"level2/restored-snapshot.bin": {Index: 58},
		"level3/node-snapshot.bin":     {Index: 16389, Digest: 0x06302f2863a31e77},
		"level3/restored-snapshot.bin": {Index: 16620},
		"level4/node-snapshot.bin":     {Index: 16389, Digest: 0xf5fadbbe412c52e2},
		"level4/restored-snapshot.bin": {Index: 16725},
		"level5/node-snapshot.bin":     {Index: 16389, Digest: 0x2941910138ad65af},
		"level5/restored-snapshot.bin": {Index: 16836},
		"level6/node-snapshot.bin":     {Index: 16389, Digest: 0x6aa9d03ad8ac0d07},
		"level6/restored-snapshot.bin": {Index: 16473},
		"level7/node-snapshot.bin":     {Index: 432, Digest: 0x19100f66eb0eab85},
		"level7/restored-snapshot.bin": {Index: 493},
	} {
		t.Run(name, func(t *testing.T) {
			if got := restoreFrozenSnapshot(t, name); got != want {
				t.Errorf("index and result digest are %#v, want %#v", got, want)
			}
		})
	}
}

func TestFrozenReleaseSnapshotsRestore(t *testing.T) {
	for _, release := range frozen.Releases(t) {
		dir := fmt.Sprint("level", release.Level)
		t.Run(dir, func(t *testing.T) {
			var listing strings.Builder
			for _, name := range []string{"node-snapshot.bin", "restored-snapshot.bin"} {
				got := restoreFrozenSnapshot(t, dir+"/"+name)
				fmt.Fprintf(&listing, "%s: index %d, result digest %016x\n", name, got.Index, got.Digest)
			}
			release.WantListing(t, filepath.Join("testdata", dir, "snapshots.listing"), listing.String())
		})
	}
}

// restoreFrozenSnapshot expects the restored state to write the same snapshot again, and returns its index and digest.
func restoreFrozenSnapshot(t *testing.T, name string) Check {
	t.Helper()
	file := readFrozenFile(t, name)
	state, digest, err := ReadSnapshot(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := stateHash(t, state, digest), snapshotContentHash(t, file); got != want {
		t.Errorf("the state restored from %s has snapshot hash %s, but the file has %s", name, got, want)
	}
	return Check{state.Index(), digest}
}

// `admitd restore` wrote each restored-snapshot.bin from that level's backup, and reported the first fence.
func TestFrozenBackupForksAsReleased(t *testing.T) {
	firstFences := map[string]int64{
		"level2": 1798272078966064, "level3": 1798512179541776, "level4": 1798630277712833, "level5": 1798740046325258,
		"level6": 1798809961142389, "level7": 1798917524789696,
	}
	for _, release := range frozen.Releases(t) {
		firstFences[fmt.Sprint("level", release.Level)] = release.FirstFence
	}
	for level, firstFence := range firstFences {
		backup := readFrozenFile(t, level+"/"+level+"-backup.bin")
		state, err := ReadBackup(bytes.NewReader(backup), int64(len(backup)))
		if err != nil {
			t.Fatal(err)
		}
		state.Fork(firstFence)
		if got, want := stateHash(t, state, 0), snapshotContentHash(t, readFrozenFile(t, level+"/restored-snapshot.bin")); got != want {
			t.Errorf("%s: the forked state has snapshot hash %s, want %s", level, got, want)
		}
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
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

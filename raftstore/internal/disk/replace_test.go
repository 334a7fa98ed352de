package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// fillWith writes a directory in which every file holds the same label.
func fillWith(dir, label string) error {
	err := errors.Join(makeDir(filepath.Join(dir, WALDir)), makeDir(filepath.Join(dir, SnapshotsDir)))
	for _, name := range labelledFiles {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(label), 0o600))
	}
	return errors.Join(err, WriteIdentity(dir, Identity{Version: DataVersion, NodeID: label, ClusterID: label, Standing: Member}))
}

var labelledFiles = []string{WALDir + "/file", SnapshotsDir + "/file", LogEndFile, DigestFile}

func wantLabel(t *testing.T, dir, want string) {
	t.Helper()
	if id, err := ReadIdentity(dir); id.NodeID != want {
		t.Fatalf("%s has identity %+v (%v), want %q", dir, id, err, want)
	}
	for _, name := range labelledFiles {
		if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != want {
			t.Fatalf("%s in %s holds %q (%v), want %q", name, dir, got, err, want)
		}
	}
}

func TestReplaceInterruptedAfterEveryMove(t *testing.T) {
	all := len(replaceMoves("", ""))
	for done := range all + 1 {
		dir := t.TempDir()
		archive := filepath.Join(dir, archivePrefix+"new")
		err := errors.Join(fillWith(dir, "old"), fillWith(filepath.Join(dir, stagingDir), "new"), makeDir(archive))
		for _, m := range replaceMoves(dir, archive)[:done] {
			err = errors.Join(err, m.run())
		}
		if err := errors.Join(err, UndoReplace(dir)); err != nil || ReplacePending(dir) {
			t.Fatalf("after %d moves: error %v, pending %t", done, err, ReplacePending(dir))
		}
		if done < all {
			wantLabel(t, dir, "old")
			continue
		}
		wantLabel(t, dir, "new")
		wantLabel(t, archive, "old")
	}
}

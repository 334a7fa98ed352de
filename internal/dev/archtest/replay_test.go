package archtest

import (
	"errors"
	"fmt"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/admitd/admit/internal/dev/frozen"
)

// firstPinnedLevel is the first feature level with a file of constants. That file covers the earlier levels too.
const firstPinnedLevel = 10

// loadReplay returns the engine, and the declarations that a node runs when it replays stored data.
func loadReplay(t *testing.T) (*engine, map[string]types.Object) {
	t.Helper()
	root := moduleRoot(t)
	exports, err := listExports(root, "./admission")
	if err != nil {
		t.Fatal(err)
	}
	e, err := loadEngine(modulePath+"/admission", filepath.Join(root, "admission"), exports)
	if err != nil {
		t.Fatal(err)
	}
	roots := []string{"admission.New", "admission.Restore", "admission.State.Apply"}
	replayed := e.reachable(roots...)
	for _, name := range roots {
		if replayed[name] == nil {
			t.Fatalf("the engine has no %s", name)
		}
	}
	return e, replayed
}

// A failure means that users' logs would replay differently; see raftstore/testdata/record/README.md. While `make freeze`
// records a release, the test writes that level's file.
func TestFrozenConstants(t *testing.T) {
	e, replayed := loadReplay(t)
	today := e.pinsOf(replayed)
	unpinned := today
	for _, release := range frozen.Releases(t) {
		if release.Level < firstPinnedLevel {
			continue
		}
		path := filepath.Join("testdata", "constants", fmt.Sprintf("level%d.txt", release.Level))
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) && os.Getenv("ADMIT_FREEZE_LEVEL") == strconv.Itoa(release.Level) {
			text = []byte(unpinned.String())
			err = os.WriteFile(path, text, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		pinned := parsePins(string(text))
		rest, lost := unpinned.without(pinned)
		for _, name := range slices.Sorted(maps.Keys(lost)) {
			t.Errorf("%s has %v, but the logs of level %d need %v: keep that value for them, or if it has only moved, change its name in %s",
				name, today[name], release.Level, pinned[name], path)
		}
		unpinned = rest
	}
}

// CONTRIBUTING.md lets a change to a read_ file skip the upgrade test.
func TestReplayReachesNoReadFile(t *testing.T) {
	e, replayed := loadReplay(t)
	for _, name := range slices.Sorted(maps.Keys(replayed)) {
		if file := filepath.Base(e.fset.Position(replayed[name].Pos()).Filename); strings.HasPrefix(file, "read_") {
			t.Errorf("Apply or Restore uses %s, which is in %s: move it to a file of its topic", name, file)
		}
	}
}

func TestPinsOfASample(t *testing.T) {
	exports, err := listExports(".", "time")
	if err != nil {
		t.Fatal(err)
	}
	e, err := loadEngine("example.com/replay", "testdata/replay", exports)
	if err != nil {
		t.Fatal(err)
	}
	got := e.pinsOf(e.reachable("replay.Apply"))
	const want = `replay.Apply 3 3 36h0m0s
replay.batch 500
replay.box.size 16
replay.levels[second] 2
replay.square.area 4
`
	if got.String() != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
	_, lost := got.without(parsePins("replay.Apply 3 36h0m0s 3\nreplay.batch 400\nreplay.box.size 16"))
	if lost.String() != "replay.Apply 3\nreplay.batch 400\n" {
		t.Errorf("the sample lacks:\n%s", lost)
	}
}

package format

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/dev/frozen"
	"github.com/admitd/admit/internal/dev/mark"
)

// frozenSets returns the paths, without extension, of the sets of logs in a release's directory under testdata.
func frozenSets(t *testing.T, dir string) (bases []string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join("testdata", dir, "*.txt"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("found no logs in testdata/%s (error: %v)", dir, err)
	}
	for _, path := range paths {
		bases = append(bases, strings.TrimSuffix(path, ".txt"))
	}
	return bases
}

// TestFrozenLogsReplay replays logs recorded with each release. A failure means that
// stored data now replays differently: gate the change on the feature level.
// See raftstore/testdata/record/README.md.
func TestFrozenLogsReplay(t *testing.T) {
	mark.Slow(t, "replays every release's logs")
	releases := frozen.Releases(t)
	for level := 1; level <= releases[len(releases)-1].Level; level++ {
		dir := fmt.Sprint("level", level)
		for _, base := range frozenSets(t, dir) {
			for _, log := range readFrozenLogs(t, base) {
				t.Run(dir+"/"+filepath.Base(base)+"/"+log.name, func(t *testing.T) {
					t.Parallel()
					t.Run("continuous", func(t *testing.T) { log.replay(t, false) })
					t.Run("restored", func(t *testing.T) { log.replay(t, true) })
				})
			}
		}
	}
}

// frozenLog is a log from index 1 on, with the checkpoints pinned for it by index.
type frozenLog struct {
	name        string
	commands    [][]byte
	checkpoints map[uint64]checkpoint
}

type checkpoint struct {
	results  uint64
	snapshot string
}

// replay verifies every checkpoint. With restore, it continues from each
// checkpoint's snapshot, as a restarted node does.
func (l frozenLog) replay(t *testing.T, restore bool) {
	var d Digests
	state := admission.New()
	for i, command := range l.commands {
		index := uint64(i + 1)
		if len(command) == 0 { // one of Raft's own entries
			continue
		}
		entry, _, err := DecodeCommand(index, command)
		if err != nil {
			t.Fatalf("entry %d: %v", index, err)
		}
		results := state.Apply(entry)
		d.Reset(d.After(state.FeatureLevel(), index, results, state.Ended()))
		want, pinned := l.checkpoints[index]
		if !pinned {
			continue
		}
		if d.Last.Digest != want.results {
			t.Fatalf("result digest after entry %d is %016x, want %016x", index, d.Last.Digest, want.results)
		}
		var snapshot bytes.Buffer
		if err := WriteSnapshot(&snapshot, state.Snapshot(), d.Last.Digest); err != nil {
			t.Fatalf("snapshot after entry %d: %v", index, err)
		}
		if got := snapshotContentHash(t, snapshot.Bytes()); got != want.snapshot {
			t.Fatalf("snapshot hash after entry %d is %s, want %s", index, got, want.snapshot)
		}
		if restore {
			if state, d.Last.Digest, err = ReadSnapshot(&snapshot); err != nil {
				t.Fatalf("restore after entry %d: %v", index, err)
			}
		}
	}
}

// snapshotContentHash hashes the decompressed frames, so that it depends on neither
// the zstd version nor the block size.
func snapshotContentHash(t *testing.T, snapshot []byte) string {
	t.Helper()
	frames, err := newFrameReader(bytes.NewReader(snapshot))
	if err != nil {
		t.Fatal(err)
	}
	defer frames.close()
	sum := sha256.New()
	for {
		next, err := frames.next()
		if err != nil {
			t.Fatal(err)
		}
		content, err := frames.content(next, nil)
		if err != nil {
			t.Fatal(err)
		}
		sum.Write(content)
		if next.kind == footerFrame {
			return fmt.Sprintf("%x", sum.Sum(nil)[:8])
		}
	}
}

func readFrozenLogs(t *testing.T, base string) (logs []frozenLog) {
	t.Helper()
	compressed, err := os.ReadFile(base + ".zst")
	if err != nil {
		t.Fatal(err)
	}
	decoder, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer decoder.Close()
	data, err := decoder.DecodeAll(compressed, nil)
	if err != nil {
		t.Fatalf("%s.zst: %v", base, err)
	}
	checkpoints := readCheckpoints(t, base+".txt")
	for _, record := range splitLengthPrefixed(t, data) {
		parts := splitLengthPrefixed(t, record)
		name, commands := string(parts[0]), parts[1:]
		if _, ok := checkpoints[name][uint64(len(commands))]; !ok {
			t.Fatalf("%s.txt has no checkpoint for the last entry of %s", base, name)
		}
		logs = append(logs, frozenLog{name, commands, checkpoints[name]})
	}
	if len(logs) != len(checkpoints) {
		t.Fatalf("%s has %d logs, but checkpoints for %d", base, len(logs), len(checkpoints))
	}
	return logs
}

// readCheckpoints returns the checkpoints by log name and index.
func readCheckpoints(t *testing.T, path string) map[string]map[uint64]checkpoint {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]map[uint64]checkpoint{}
	for line := range strings.Lines(string(text)) {
		var (
			name  string
			index uint64
			c     checkpoint
		)
		if _, err := fmt.Sscanf(line, "%s %d %x %s", &name, &index, &c.results, &c.snapshot); err != nil {
			t.Fatalf("%s: %q: %v", path, line, err)
		}
		if all[name] == nil {
			all[name] = map[uint64]checkpoint{}
		}
		all[name][index] = c
	}
	return all
}

func splitLengthPrefixed(t *testing.T, data []byte) (records [][]byte) {
	t.Helper()
	for len(data) > 0 {
		record, n := protowire.ConsumeBytes(data)
		if n < 0 {
			t.Fatalf("record %d: %v", len(records), protowire.ParseError(n))
		}
		records, data = append(records, record), data[n:]
	}
	return records
}

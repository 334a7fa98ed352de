package format

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/admitd/admit/admission"
)

var record = flag.String("record", "", "freeze the log entries in this `file`; see raftstore/testdata/record/logs.sh")

const (
	// checkpointEvery is the number of commands between checkpoints. The middle and the last command have one too.
	checkpointEvery = 100
	// The large logs have more, so that some snapshots are taken between two steps of the same work.
	largeCheckpointEvery = 7
	// logsPerTest limits the logs from one table-driven test.
	logsPerTest = 2
	// upgradedLogs is about how many of the previous level's logs get an upgrade.
	upgradedLogs = 25
)

// TestRecordLogs writes the frozen logs of the latest level, and never overwrites any.
func TestRecordLogs(t *testing.T) {
	if *record == "" {
		t.Skip("needs -record")
	}
	latest := admission.LatestLevel()
	sets := readRecordedSets(t, *record)
	sets["upgrades"] = upgradeHalfway(t, latest-1, latest)
	sets["large"] = largeLogs(t)
	for _, set := range []string{"directed", "scenarios", "random", "node", "upgrades", "large"} {
		var data, text []byte
		every := checkpointEvery
		if set == "large" {
			every = largeCheckpointEvery
		}
		kept := map[string]int{}
		for _, log := range sets[set] {
			name := log.name
			if kept[name] > 0 {
				log.name = fmt.Sprintf("%s.%d", name, kept[name]+1)
			}
			checkpoints, level := computeCheckpoints(t, log, every)
			if level != latest || kept[name] == logsPerTest {
				continue
			}
			kept[name]++
			encoded := protowire.AppendString(nil, log.name)
			for _, command := range log.commands {
				encoded = protowire.AppendBytes(encoded, command)
			}
			data, text = protowire.AppendBytes(data, encoded), append(text, checkpoints...)
		}
		if len(data) == 0 {
			t.Fatalf("%s has no log of level %d for the set %s", *record, latest, set)
		}
		encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
		if err != nil {
			t.Fatal(err)
		}
		base := filepath.Join("testdata", fmt.Sprint("level", latest), set)
		createFrozenFile(t, base+".zst", encoder.EncodeAll(data, nil))
		createFrozenFile(t, base+".txt", text)
	}
}

// readRecordedSets returns the logs by set. It leaves out the shortest, which mostly only validate a policy.
func readRecordedSets(t *testing.T, path string) map[string][]frozenLog {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	sets := map[string][]frozenLog{}
	for block := range strings.SplitSeq(string(text), "\n\n") {
		var set string
		var log frozenLog
		for fields := range slices.Chunk(strings.Fields(block), 3) {
			set, log.name, _ = strings.Cut(fields[0], "/")
			index, indexErr := strconv.Atoi(fields[1])
			command, err := hex.DecodeString(fields[2])
			if indexErr != nil || err != nil {
				t.Fatalf("%s has the invalid line %q", path, fields)
			}
			skipped := make([][]byte, index-1-len(log.commands))
			log.commands = append(append(log.commands, skipped...), command)
		}
		if len(log.commands) > 2 {
			sets[set] = append(sets[set], log)
		}
	}
	return sets
}

// upgradeHalfway returns a sample of a level's frozen logs, with an Upgrade added to the command in the middle.
func upgradeHalfway(t *testing.T, from, to admission.FeatureLevel) (upgraded []frozenLog) {
	t.Helper()
	var logs []frozenLog
	for _, base := range frozenSets(t, fmt.Sprint("level", from)) {
		for _, log := range readFrozenLogs(t, base) {
			log.name, log.commands = filepath.Base(base)+"-"+log.name, log.commands[:min(len(log.commands), 200)]
			if len(log.commands) >= 10 && len(log.commands[len(log.commands)/2]) > 0 && len(log.commands[len(log.commands)-1]) > 0 {
				logs = append(logs, log)
			}
		}
	}
	for i := 0; i < len(logs); i += max(len(logs)/upgradedLogs, 1) {
		middle := &logs[i].commands[len(logs[i].commands)/2]
		entry, stamp, err := DecodeCommand(0, *middle)
		if err != nil {
			t.Fatal(err)
		}
		*middle = encode(t, stamp, append(entry.Ops, admission.Upgrade{Level: to})...)
		upgraded = append(upgraded, logs[i])
	}
	return upgraded
}

// computeCheckpoints replays a log, and returns its lines for SET.txt and its final feature level. The level is 0 for a
// log that no leader writes: a unit test may pass the engine what the server or the decoder would refuse.
func computeCheckpoints(t *testing.T, log frozenLog, every int) (text []byte, level admission.FeatureLevel) {
	t.Helper()
	var d Digests
	state, applied := admission.New(), 0
	for i, command := range log.commands {
		if len(command) == 0 {
			continue
		}
		entry, _, err := DecodeCommand(uint64(i+1), command)
		if err != nil {
			t.Logf("left out %s: entry %d: %v", log.name, i+1, err)
			return nil, 0
		}
		results := state.Apply(entry)
		d.Reset(d.After(state.FeatureLevel(), entry.Index, results, state.Ended()))
		applied++
		if applied%every != 0 && i != len(log.commands)/2 && i != len(log.commands)-1 {
			continue
		}
		var snapshot bytes.Buffer
		err = WriteSnapshot(&snapshot, state.Snapshot(), d.Last.Digest)
		if err == nil {
			_, _, err = ReadSnapshot(bytes.NewReader(snapshot.Bytes()))
		}
		if err != nil {
			t.Logf("left out %s: snapshot after entry %d: %v", log.name, i+1, err)
			return nil, 0
		}
		text = fmt.Appendf(text, "%s %d %016x %s\n", log.name, entry.Index, d.Last.Digest, snapshotContentHash(t, snapshot.Bytes()))
	}
	return text, state.FeatureLevel()
}

func createFrozenFile(t *testing.T, path string, data []byte) {
	t.Helper()
	_, err := os.Stat(path)
	if err == nil {
		t.Fatalf("%s exists, and frozen files must not change", path)
	}
	err = os.WriteFile(path, data, 0o644)
	if err != nil {
		t.Fatal(err)
	}
}

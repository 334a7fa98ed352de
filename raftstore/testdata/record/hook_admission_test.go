package admission_test

// logs.sh adds this file to the tests of package admission, and makes State.Apply call admission.OnApply. Every log
// entry of those tests, and of the three below, is then printed to the file $RECORD_TO as "SET/NAME INDEX HEX".

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/admission/internal/history"
	"github.com/admitd/admit/cmd/admitctl/internal/scenario"
	"github.com/admitd/admit/raftstore"
)

// A log is cut off at either limit.
const maxIndex, maxBytes = 300, 48 << 10

// recorder follows one log at a time, so the tests must not run in parallel. It follows the log by its index, because a
// test may continue with a state that it restored from a snapshot.
type recorder struct {
	mu  sync.Mutex
	out *os.File
	// nextName names the logs that begin from now on. If it is empty, they are named after the running test.
	nextName string

	name  string // of the current log, or "" if it was cut off
	index uint64
	bytes int
}

var (
	recording recorder
	testName  = regexp.MustCompile(`admission(?:_test)?\.(Test\w+)`)
)

func init() {
	var err error
	recording.out, err = os.Create(os.Getenv("RECORD_TO"))
	if err != nil {
		panic(err)
	}
	admission.OnApply = recording.record
}

func (r *recorder) record(s *admission.State, e admission.Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.Index() == 0 {
		r.name, r.index, r.bytes = r.nextName, 0, 0
		if test := testName.FindSubmatch(debug.Stack()); test != nil {
			r.name = cmp.Or(r.name, "directed/"+string(test[1]))
		}
		if s.FeatureLevel() > admission.Level1 { // a replay begins at level 1
			e.Ops = slices.Concat([]admission.Op{admission.Upgrade{Level: s.FeatureLevel()}}, e.Ops)
		}
		fmt.Fprintln(r.out) // an empty line separates logs
	}
	if r.name == "" || s.Index() != r.index {
		return
	}
	command, err := raftstore.EncodeEntry(e)
	r.bytes += len(command)
	if err != nil || e.Index <= r.index || e.Index > maxIndex || r.bytes > maxBytes {
		r.name = ""
		return
	}
	r.index = e.Index
	fmt.Fprintf(r.out, "%s %d %x\n", r.name, e.Index, command)
}

func recordAs(format string, args ...any) { recording.nextName = fmt.Sprintf(format, args...) }

func TestRecordScenarios(t *testing.T) {
	defer recordAs("")
	paths, _ := filepath.Glob("../cmd/admitctl/internal/scenario/testdata/*.yaml")
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		file, err := scenario.Parse(path, data)
		if err != nil {
			t.Fatal(err)
		}
		for i, test := range file.Tests {
			recordAs("scenarios/%s.%d", strings.TrimSuffix(filepath.Base(path), ".yaml"), i+1)
			(&scenario.File{Tests: []*scenario.Test{test}}).Run()
		}
	}
}

func TestRecordHistories(t *testing.T) {
	defer recordAs("")
	const features = history.All &^ (history.EarlierLevels | history.ManyBuckets)
	for seed := range 12 {
		recordAs("random/history-%d", seed)
		rapid.Custom(func(t *rapid.T) bool {
			g, s := history.NewWith(t, features, history.Holds|history.EntryKeys), admission.New()
			for e := g.First(g.Policy(t)); s.Index() < 120; e = g.Next(t, s, 6) {
				g.Observe(s, e, s.Apply(e))
			}
			return true
		}).Example(seed)
	}
}

// TestRecordNodes reads the logs of the data directories in $RECORD_NODES.
func TestRecordNodes(t *testing.T) {
	defer recordAs("")
	dirs, _ := filepath.Glob(filepath.Join(os.Getenv("RECORD_NODES"), "*"))
	for _, dir := range dirs {
		recordAs("node/%s", filepath.Base(dir))
		s := admission.New()
		err := raftstore.ReadLog(dir, 1, func(_ uint64, e admission.Entry) error {
			s.Apply(e)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

package admission_test

// logs.sh adds this file to the tests of package admission. Importing the recorder records their logs too.

import (
	"os"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/admission/internal/history"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/raftstore/testdata/record/recorder"
)

func TestRecordHistories(t *testing.T) {
	defer recorder.Name("")
	const features = history.All &^ (history.EarlierLevels | history.ManyBuckets)
	for seed := range 12 {
		recorder.Name("random/history-%d", seed)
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
	defer recorder.Name("")
	dirs, _ := filepath.Glob(filepath.Join(os.Getenv("RECORD_NODES"), "*"))
	for _, dir := range dirs {
		recorder.Name("node/%s", filepath.Base(dir))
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

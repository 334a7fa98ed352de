package reference

import (
	"flag"
	"os"
	"strconv"
	"testing"

	"github.com/admitd/admit/internal/dev/seeds"
)

// A plain run draws the same histories each time, from RAPID_SEED or else 1, so that it fails for a change
// and not by chance. Whoever says how many to draw is given
// new ones.
func TestMain(m *testing.M) {
	flag.Parse()
	chosen := false
	flag.Visit(func(f *flag.Flag) {
		chosen = chosen || f.Name == "rapid.seed" || f.Name == "rapid.checks"
	})
	if !chosen {
		if err := flag.Set("rapid.seed", strconv.FormatUint(seeds.First(), 10)); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

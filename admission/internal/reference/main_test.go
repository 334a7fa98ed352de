package reference

import (
	"flag"
	"os"
	"testing"
)

// A plain run draws the same histories each time, so that it fails for a change
// and not by chance. Whoever says how many to draw is given
// new ones.
func TestMain(m *testing.M) {
	flag.Parse()
	chosen := false
	flag.Visit(func(f *flag.Flag) {
		chosen = chosen || f.Name == "rapid.seed" || f.Name == "rapid.checks"
	})
	if !chosen {
		if err := flag.Set("rapid.seed", "1"); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

package laws

import (
	"cmp"
	"flag"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/dev/seeds"
)

var (
	casesFlag = flag.Int("cases", 0, "how many cases of each law to check (default: a few, or one with -seed)")
	seedFlag  = flag.Uint64("seed", 0, "the seed of the first case (default: RAPID_SEED or else 1, or random with -cases)")
	showFlag  = flag.Int("show", 3, "how many failures of each law to print")
	kindFlag  = flag.String("kind", "", "print only the failures whose kind matches this regular expression")
)

// A law draws one case and returns how the engine broke it, or nil.
type law func(*trial) error

// trial is one case of a law: a function of its seed.
type trial struct {
	*rand.Rand
	seed uint64
	// options are those that the case drew. Those in without are never drawn.
	options, without []string
	// kind labels the case in the count of failures, and story describes it.
	kind  string
	story []string
	// With dryRun no time passes: the case only collects its pools.
	dryRun bool
	pools  []admission.PoolPolicy
	// breach is a grant above a sliding or shared limit, or a workload's shed waiter. It fails the case, whatever its law.
	breach error
}

// check runs the law on the trial.
func (t *trial) check(l law) error {
	err := l(t)
	return cmp.Or(t.breach, err)
}

func newTrial(seed uint64, without []string) *trial {
	return &trial{Rand: rand.New(rand.NewPCG(seed, 0)), seed: seed, without: without}
}

// source returns random numbers that no other draw of the case affects.
func (t *trial) source(name string) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(name))
	return rand.New(rand.NewPCG(t.seed, h.Sum64()))
}

// option calls add in one of n cases. Leaving an option out changes no other draw.
func (t *trial) option(name string, n int, add func(*rand.Rand)) {
	if r := t.source(name); r.IntN(n) == 0 && !slices.Contains(t.without, name) {
		t.options = append(t.options, name)
		add(r)
	}
}

// note adds a line to what a failure prints.
func (t *trial) note(format string, args ...any) {
	t.story = append(t.story, fmt.Sprintf(format, args...))
}

func pick[T any](r interface{ IntN(int) int }, choices ...T) T { return choices[r.IntN(len(choices))] }

// checkLaw runs a law on consecutive seeds. cases is their number in a plain run.
func checkLaw(t *testing.T, cases int, l law) {
	t.Parallel()
	first := cmp.Or(*seedFlag, seeds.First())
	switch {
	case *casesFlag > 0 && *seedFlag == 0:
		first, cases = rand.Uint64N(1e12)+1, *casesFlag
	case *seedFlag > 0:
		cases = cmp.Or(*casesFlag, 1)
	case testing.Short():
		cases = max(cases/20, 1)
	}
	failures, shown, drawn, failed := 0, 0, map[string]int{}, map[string]int{}
	for i := range uint64(cases) {
		c := newTrial(first+i, nil)
		err := c.check(l)
		drawn[c.kind]++
		if err == nil {
			continue
		}
		failed[c.kind]++
		if failures++; shown < *showFlag && regexp.MustCompile(*kindFlag).MatchString(c.kind) {
			shown++
			c, err = reduce(l, c, err)
			t.Errorf("seed %d, %s: %v\n%s\nrerun: go test ./admission/internal/laws -run '^%s$' -seed %d",
				c.seed, c.kind, err, strings.Join(c.story, "\n"), t.Name(), c.seed)
		}
	}
	if failures > 0 {
		var kinds strings.Builder
		for _, kind := range slices.Sorted(maps.Keys(failed)) {
			fmt.Fprintf(&kinds, "\n%5d of %5d  %s", failed[kind], drawn[kind], kind)
		}
		t.Errorf("%d of %d cases fail:%s", failures, cases, &kinds)
	}
}

// reduce leaves out each option that a failure does not need.
func reduce(l law, c *trial, err error) (*trial, error) {
	for _, option := range c.options {
		simpler := newTrial(c.seed, append(slices.Clone(c.without), option))
		if simplerErr := simpler.check(l); simplerErr != nil {
			c, err = simpler, simplerErr
		}
	}
	return c, err
}

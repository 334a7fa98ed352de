package middleware

import (
	"maps"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

// hangLimit only catches hangs.
const hangLimit = 30 * time.Second

// size is how hard a run presses. CI shares its cores with other tests, which can silence a node for 250 ms.
type size struct {
	burst   int
	timeout time.Duration
	// slack is what a request may take beyond the timeout while the node is down.
	slack time.Duration
	// together is how many adapters run at once.
	together int
}

func runSize() size {
	if mark.IsNightly() {
		return size{burst: 5000, timeout: 250 * time.Millisecond, slack: 500 * time.Millisecond, together: 1}
	}
	return size{burst: 1000, timeout: time.Second, slack: 4 * time.Second, together: 3}
}

// adapter is a middleware in an application that fulfils the contract in doc.go.
type adapter struct {
	// command builds what the application needs, and returns its command line. It runs in this directory, and
	// $PORT in an argument is replaced.
	command func(*testing.T) []string
	// env has further variables, as NAME=VALUE.
	env []string
	// notApplicable has the reason for each case that cannot apply, by the case's name.
	notApplicable map[string]string
}

var adapters = map[string]adapter{}

// register adds an adapter. Call it from init. The name starts with the language, as in python-flask.
func register(name string, a adapter) { adapters[name] = a }

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		harness.RemoveBinaries()
		os.Exit(code)
	}))
}

func TestMiddleware(t *testing.T) {
	mark.Slow(t, "sends bursts to a server of each framework")
	var running sync.WaitGroup
	slots := make(chan struct{}, runSize().together)
	for _, name := range slices.Sorted(maps.Keys(adapters)) {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(name, adapters[name].run)
		})
	}
	running.Wait()
}

// run runs the cases in order on one application and one node.
func (a adapter) run(t *testing.T) {
	for name, reason := range a.notApplicable {
		if reason == "" || !slices.ContainsFunc(cases, func(tc testCase) bool { return tc.name == name }) {
			t.Fatalf("notApplicable has %q: %q, want the name of a case and a reason", name, reason)
		}
	}
	s := startServers(t, a)
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			if reason, skip := a.notApplicable[tc.name]; skip {
				t.Skip("not applicable: " + reason)
			}
			tc.run(&fixture{servers: s, t: t, tenant: tc.name})
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

package conformance

import (
	"fmt"
	"time"
)

// patientTimeout is a middleware timeout that a busy machine does not reach, in seconds.
const patientTimeout = 3

// After three requests without a decision, the others no longer wait for admit. A probe finds it back, and takes
// no token.
func middlewareOutage(failOpen bool) func(*fixture) {
	return func(f *fixture) {
		undecided, counts := " 503", "failed_open=0 failed_closed=4"
		if failOpen {
			undecided, counts = " 200", "failed_open=4 failed_closed=0"
		}
		f.do(command{Op: "middleware", FailOpen: failOpen, Timeout: patientTimeout})
		f.do(command{Op: "request", ID: "first"}, `first 200 "provider";q=2;w=14400 "provider";r=1;t=2h`)

		f.proxy.blocked.Store("Acquire", true)
		f.proxy.blocked.Store("DryRun", true)
		for i := range 3 {
			f.do(command{Op: "request", ID: fmt.Sprint(i)})
		}
		f.expect("0"+undecided, "1"+undecided, "2"+undecided)
		f.awaitCall("DryRun")
		f.proxy.seen.Clear()
		f.do(command{Op: "request", ID: "later"}, "later"+undecided)
		if _, called := f.proxy.seen.Load("Acquire"); called {
			f.t.Error("a request called admit although the breaker is open")
		}
		f.do(command{Op: "stats", ID: "stats"}, "stats "+counts+" breaker=open")

		f.proxy.blocked.Clear()
		f.do(command{Op: "stats", ID: "stats", Wait: 60}, "stats "+counts+" breaker=closed")
		f.do(command{Op: "request", ID: "second"}, `second 200 "provider";q=2;w=14400 "provider";r=0;t=2h`)
		f.do(command{Op: "request", ID: "third"}, `third 429 "provider";q=2;w=14400 "provider";r=0;t=2h`)
	}
}

// When failing open, a running request ends well although its lease expires and its release gets no response.
func requestInOutage(f *fixture) {
	f.do(command{Op: "middleware", FailOpen: true, Timeout: patientTimeout, TTL: shortTTL})
	f.do(command{Op: "request", ID: "a", Hold: true}, "a started")
	for _, method := range []string{"Renew", "Release", "DryRun"} {
		f.proxy.blocked.Store(method, true)
	}
	f.expectDecision("other", "granted")
	time.Sleep(patientTimeout * time.Second) // for the SDK to find that admit is unavailable
	f.finish("a", "done", "a 200")
	f.proxy.blocked.Clear()
}

// A worker, an event stream and new calls all go on after the deployment's fault.
func survivesFault(f *fixture) {
	f.do(command{Op: "work", ID: "worker", Concurrency: 1})
	continueWatch := f.startWatch()
	f.injectFault()
	f.do(scheduleNow("after"), "after ok", "after#1 started")
	f.finish("after#1", "done")
	continueWatch()
	f.do(command{Op: "stop"}, "stopping", "worker ok", "watch ok")
}

package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/e2e/judge"
	"github.com/admitd/admit/internal/dev/mark"
)

// The provider lets refill requests a second through and burst at once.
//
// Why admit in front draws no 429 is arithmetic, not luck. Take any span of time
// from a to b. A request that reaches nginx in it was sent under a permit that
// was live while it travelled, so that permit was either granted within the span
// (the bucket grants at most capacity + refill·(b−a) of those) or was live at a
// (of those there are at most max_active). So nginx sees at most
//
//	capacity + max_active + refill·(b−a)
//
// requests in any span. nginx refuses a request when its excess passes burst;
// the excess is the number of requests since the one that last found it at 0,
// that one not counted, less rate times the time between them by nginx's clock.
// With rate = refill and burst = capacity + max_active this stays below burst
// if nginx's clock shows at most 1/rate less than what has passed, because of
// the one request that is not counted. That clock is the kernel's coarse one,
// which moves every 4 ms, cut to milliseconds: it shows less than 5 ms too
// little, and 1/rate is 5 ms. Both clocks run on the same oscillator, and a
// permit lives far longer than the worker's timeout for a request.
const (
	refill    = 200
	capacity  = 20
	maxActive = 20
	burst     = capacity + maxActive
)

const (
	loginEvery = time.Second / 20
	// workers × threads is below max_active, so that the cap has room for sends
	// whose release is on its way.
	workers, threads = 2, 4
)

// TestBlastVsOTP is the main job: one tenant's blast of marketing leaves another
// tenant's login codes alone, and the provider never has to refuse.
func TestBlastVsOTP(t *testing.T) {
	mark.Slow(t, "sends a campaign in real time")
	t.Parallel()
	const sends = 1000
	harness.FindNGINX(t)
	dir := harness.Folder(t)
	blast := blastRun(t, dir, harness.NewPython(t, filepath.Join(dir, "python")), sends)
	harness.Figure(t, "%v", blast)
	// In a first-in, first-out queue the median login code would wait for half the blast.
	if n := blast.medianSendsAhead(); n > sends/10 {
		t.Errorf("the median login code waited for %d of %d marketing sends, want at most %d", n, sends, sends/10)
	}
}

// quietRun sends login codes alone.
func quietRun(t testing.TB, dir string, python *harness.Python) outcome {
	s := startStage(t, dir, python, policy(true), "--bucket", "provider")
	const logins = 600
	stop := s.logins(logins)
	pause(logins * loginEvery)
	stop()
	s.drain()
	o := s.end()
	o.check(t)
	return o
}

// blastRun sends login codes while the blast is worked off.
func blastRun(t testing.TB, dir string, python *harness.Python, sends int) outcome {
	s := startStage(t, dir, python, policy(true), "--bucket", "provider")
	stop := s.logins(sends / 5)
	s.marketing(sends)
	harness.WaitFor(t, 4*time.Minute, "the blast to be worked off", func() bool {
		return s.health().GetEntries() == 0
	})
	stop()
	s.drain()
	o := s.end()
	o.check(t)
	return o
}

// controlRun is the blast without the bucket, until nginx has refused enough. It
// returns how often nginx refused.
func controlRun(t testing.TB, dir string, python *harness.Python, sends int) int {
	s := startStage(t, dir, python, policy(false))
	stop := s.logins(sends / 5)
	s.marketing(sends)
	refused := func() int { return judge.TallySends(s.provider.Requests(), nil).Refused }
	harness.WaitFor(t, time.Minute, "nginx to refuse", func() bool { return refused() > 1000 })
	stop()
	s.end()
	return refused()
}

// outcome is what a run came to.
type outcome struct {
	sends     judge.Sends
	latencies []time.Duration // of login codes, from due to sent
	marketing []time.Time     // when marketing was sent, in order
	logins    []time.Time     // when login codes were sent
}

// check fails the test for anything that was refused, lost or doubled.
func (o outcome) check(t testing.TB) {
	t.Helper()
	if o.sends.Refused != 0 || o.sends.Failed != 0 {
		t.Errorf("nginx answered 429 %d times and otherwise failed %d times, want 0", o.sends.Refused, o.sends.Failed)
	}
	for what, paths := range map[string][]string{"lost": o.sends.Lost, "doubled": o.sends.Doubled, "sent but not due": o.sends.Strange} {
		if len(paths) != 0 {
			t.Errorf("%d sends were %s, among them %s", len(paths), what, paths[0])
		}
	}
}

// medianSendsAhead is how many marketing sends went out while a login code was due,
// at the median.
func (o outcome) medianSendsAhead() int {
	var ahead []int
	for i, sent := range o.logins {
		from, _ := slices.BinarySearchFunc(o.marketing, sent.Add(-o.latencies[i]), time.Time.Compare)
		to, _ := slices.BinarySearchFunc(o.marketing, sent, time.Time.Compare)
		ahead = append(ahead, to-from)
	}
	slices.Sort(ahead)
	return ahead[len(ahead)/2]
}

func (o outcome) loginP99() time.Duration { return judge.Percentile(o.latencies, 0.99) }

// marketingShare is what marketing had of the provider's rate from its first
// send to its last, less the login codes in that time.
func (o outcome) marketingShare() float64 {
	first, last := o.marketing[0], o.marketing[len(o.marketing)-1]
	left := refill * last.Sub(first).Seconds()
	for _, at := range o.logins {
		if !at.Before(first) && !at.After(last) {
			left--
		}
	}
	return float64(len(o.marketing)) / left
}

// String is the figures of a run in one line.
func (o outcome) String() string {
	line := fmt.Sprintf("%d answers of 429, %d lost, %d doubled; %d login codes, due to sent p50 %v, p99 %v, most %v",
		o.sends.Refused, len(o.sends.Lost), len(o.sends.Doubled), len(o.logins),
		judge.Percentile(o.latencies, 0.5), o.loginP99(), judge.Percentile(o.latencies, 1))
	if n := len(o.marketing); n > 0 {
		line += fmt.Sprintf("; %d marketing sends in %v, %.1f %% of what the login codes left",
			n, o.marketing[n-1].Sub(o.marketing[0]), 100*o.marketingShare())
	}
	return line
}

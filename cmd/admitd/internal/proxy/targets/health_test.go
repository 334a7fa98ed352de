package targets

import (
	"testing"
	"time"

	"github.com/admitd/admit/internal/dev/bubble"
)

// probeFor lets time pass, gives each probe the same result, and counts them. during runs in each second, before the results.
func probeFor(s *Set, seconds int, result Event, during func()) (probes int) {
	for range seconds {
		time.Sleep(time.Second)
		due := s.Tick()
		if during != nil {
			during()
		}
		for _, target := range due {
			s.Probed(target, result)
		}
		probes += len(due)
	}
	return probes
}

func TestOnlyATargetThatSendsNothingIsLost(t *testing.T) {
	for name, c := range map[string]struct {
		probe               Event
		data, output, fails bool
		want                Health
	}{
		"frozen":                   {probe: ProbeTimedOut, want: Lost},
		"cut off from the network": {probe: ProbeTimedOut, fails: true, want: Lost},
		"slow":                     {probe: ProbePassed, want: Healthy},
		"full or hung":             {probe: ProbeGotNoToken, want: Stuck},
		"stopping":                 {probe: ProbeFailed, want: Silent},
		"stopping, with a stream":  {probe: ProbeFailed, data: true, output: true, fails: true, want: Down},
		"sending keep-alives":      {probe: ProbeTimedOut, data: true, want: Silent},
		"busy with a stream":       {probe: ProbeTimedOut, data: true, output: true, want: Healthy},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := NewSet(peers("a", "b"), nil)
			next(t, s, Affinity{})
			probeFor(s, 60, c.probe, func() {
				if c.data {
					s.Received(0, c.output)
				}
				if c.fails {
					s.ConnectFailed(0)
				}
			})
			if got := s.Status(0).Health; got != c.want {
				t.Errorf("%s: it is %v, want %v", name, got, c.want)
			}
		})
	}
}

// A call comes each second, and its caller leaves without a response.
func TestAFrozenTargetFailsFewCalls(t *testing.T) {
	for _, result := range []Event{ProbeGotNoToken, ProbeFailed, ProbeTimedOut} {
		bubble.Test(t, func(t *testing.T) {
			s, failed := NewSet([]Spec{{ID: "a"}, {ID: "b", Priority: 1}}, nil), 0
			probeFor(s, 600, result, func() {
				s.Received(1, true)
				failed += rank(visitOnce(t, s, Affinity{}) == 0)
			})
			s.Received(1, true)
			probes := probeFor(s, 60, ProbePassed, nil)
			if failed != 6 || probes != 1 || s.Status(0).Health != Healthy {
				t.Errorf("event %d: %d calls failed, and it is %v after %d more probes", result, failed, s.Status(0).Health, probes)
			}
		})
	}
}

func TestOutputOverridesAProbeInFlight(t *testing.T) {
	s := NewSet(peers("a", "b"), nil)
	s.Probed(0, ProbeGotNoToken)
	due := s.Tick()
	s.Received(0, true)
	s.Probed(0, ProbeGotNoToken)
	if got := s.Status(0).Health; len(due) != 1 || got != Healthy {
		t.Errorf("%v were probed, and it is %v", due, got)
	}
}

func TestAStuckTargetGoesBeforeASilentOne(t *testing.T) {
	s := NewSet([]Spec{{ID: "a"}, {ID: "b", Priority: 1}}, nil)
	s.Probed(0, ProbeTimedOut)
	s.Probed(1, ProbeGotNoToken)
	if got := next(t, s, Affinity{}); got != 1 || s.HasHealthy() {
		t.Errorf("the call went to %d; a target is healthy: %t", got, s.HasHealthy())
	}
}

func TestTimeoutsSteerOnlyTheirOwnTenants(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := NewSet([]Spec{{ID: "a"}, {ID: "b", Priority: 1}}, nil)
		s.Steer(0, "first", Scope{})
		s.Steer(0, "second", Scope{})
		failing := s.Search("failing", Scope{})
		failing.Avoid(0)
		for tenant, want := range map[string]int{"first": 1, "second": 1, "other": 0} {
			if search := s.Search(tenant, Scope{}); search.Likely() != want {
				t.Errorf("%s does not go to %d", tenant, want)
			}
		}
	})
}

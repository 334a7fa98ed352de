package admission_test

import (
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/admission/internal/history"
)

// TestEntryKeysInAnyHistory checks locks, keys and order of due entries beside every other feature. The reference
// model does not have them, so this looks at what callers can see, and at a replica that is restored now and then.
func TestEntryKeysInAnyHistory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := history.NewWith(t, keyedFeatures, history.EntryKeys|history.Keys)
		playKeyedHistory(t, g, g.Policy(t), nil)
	})
}

const keyedFeatures = history.All &^ (history.EarlierLevels | history.ManyBuckets | history.Moves)

// entryDraws are ways to draw a log entry, by name.
type entryDraws map[string]func(*rapid.T, *admission.State) admission.Entry

func playKeyedHistory(t *rapid.T, g *history.Generator, policy admission.Policy, more entryDraws) {
	s, replica := admission.New(), admission.New()
	running, ofKey := orderedRuns{}, keyRuns{}
	apply := func(e admission.Entry) []admission.Result {
		results := s.Apply(e)
		g.Observe(s, e, results)
		admission.Check(t, s)
		if got := replica.Apply(e); !reflect.DeepEqual(got, results) {
			t.Fatalf("the replica differs after entry %d", e.Index)
		}
		admission.SameRows(t, s, replica)
		for i, result := range results {
			if polled, ok := result.(*admission.NextDueResult); ok && !polled.Replayed {
				checkClaims(t, s, e.Ops[i].(*admission.NextDue).Pool, polled.Claims)
				running.start(t, s, polled.Claims)
				ofKey.start(t, s, polled.Claims)
			}
		}
		return results
	}
	first := g.First(policy)
	t.Log(history.Describe(first))
	apply(first)
	actions := map[string]func(*rapid.T){
		"entry":        func(t *rapid.T) { apply(g.Next(t, s, 4)) },
		"second entry": func(t *rapid.T) { apply(g.Next(t, s, 4)) },
		"backlog": func(t *rapid.T) {
			at, wall := s.Now()
			apply(admission.Entry{Index: s.Index() + 1, T: at, W: wall, Ops: []admission.Op{g.Op(t, s, "backlog"), g.Op(t, s, "poll")}})
		},
		"cancel": func(t *rapid.T) {
			at, wall := s.Now()
			apply(admission.Entry{Index: s.Index() + 1, T: at, W: wall, Ops: []admission.Op{g.Op(t, s, "Unschedule"), g.Op(t, s, "poll")}})
		},
		"spell": func(t *rapid.T) {
			if !g.Uses(history.Adaptive) || rapid.IntRange(0, 2).Draw(t, "plays") < 2 {
				t.Skip()
			}
			g.Spell(t, s, apply)
		},
		"look": func(t *rapid.T) {
			replica = restore(t, s)
			checkPollDelay(t, s, g.Op(t, s, "poll").(*admission.NextDue))
		},
	}
	for name, draw := range more {
		actions[name] = func(t *rapid.T) { apply(draw(t, s)) }
	}
	t.Repeat(actions)
	if replica.Snapshot().Digest() != s.Snapshot().Digest() {
		t.Fatal("the replica has another digest")
	}
}

func restore(t *rapid.T, s *admission.State) *admission.State {
	image := s.Snapshot()
	restored, err := admission.Restore(image.Header(), func(yield func(admission.Row, error) bool) {
		for row := range image.Rows() {
			if !yield(row, nil) {
				return
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return restored
}

// checkClaims checks that no claim exceeds its lock or passes an earlier ordered entry.
func checkClaims(t *rapid.T, s *admission.State, pool string, claims []admission.Claim) {
	image, most := s.Snapshot(), int64(1)
	policy, _, _ := s.Policy()
	draining := true
	for _, p := range policy.Pools {
		if p.Name == pool {
			most, draining = max(p.LockMaxActive, 1), false
		}
	}
	for _, c := range claims {
		own, err := s.GetJob(pool, c.Permit.Tenant, c.Key)
		if err != nil || own.Fence != c.Permit.Fence || own.LockKey == "" { // a redriven occurrence has no row of its own
			continue
		}
		holders := int64(0)
		permits, _ := image.ListPermits(0, admission.PermitFilter{Pool: pool, Tenant: own.Tenant}, admission.PermitPlace{}, 1000)
		for _, p := range permits {
			if p.LockKey == own.LockKey {
				holders++
			}
		}
		if holders == 0 || holders > most && !draining {
			t.Fatalf("the claim of %s leaves lock %s with %d holders, of %d", c.Key, own.LockKey, holders, most)
		}
		entries, _ := image.ListJobs(admission.ListFilter{Pool: pool, Tenant: own.Tenant}, -1<<63, 0, 1000)
		for _, e := range entries {
			if own.Ordered && e.Ordered && e.LockKey == own.LockKey && e.Seq < own.Seq {
				t.Fatalf("%s was claimed before %s had ended", c.Key, e.Key)
			}
		}
	}
}

// orderedRuns has the last ordered claim of each pool, tenant and lock key.
type orderedRuns map[[3]string]admission.Claim

// start checks that no ordered job starts while the one before it has its permit, even if that is cancelled or overdue.
func (runs orderedRuns) start(t *rapid.T, s *admission.State, claims []admission.Claim) {
	for _, c := range claims {
		own, err := s.GetJob(c.Permit.Pool, c.Permit.Tenant, c.Key)
		if err != nil || own.Fence != c.Permit.Fence || !own.Ordered {
			continue
		}
		order := [3]string{c.Permit.Pool, own.Tenant, own.LockKey}
		if _, _, lane := s.PermitOwner(runs[order].Permit.Token); lane != "" {
			t.Fatalf("%s was claimed while %s ran", c.Key, runs[order].Key)
		}
		runs[order] = c
	}
}

// keyRuns has the last claim of each pool, tenant and key.
type keyRuns map[[3]string]admission.Token

// start checks that no job starts while another run of its key has a permit, even if that is cancelled or overdue.
func (runs keyRuns) start(t *rapid.T, s *admission.State, claims []admission.Claim) {
	for _, c := range claims {
		key := [3]string{c.Permit.Pool, c.Permit.Tenant, c.Key}
		if _, _, lane := s.PermitOwner(runs[key]); lane != "" {
			t.Fatalf("two runs of %s overlap", c.Key)
		}
		runs[key] = c.Permit.Token
	}
}

// checkPollDelay checks that a poll claims nothing before the time at which it is to be sent again.
func checkPollDelay(t *rapid.T, s *admission.State, poll *admission.NextDue) {
	at, wall := s.Now()
	wait, ok := s.PollDelay(at, wall, poll)
	if !ok {
		wait = time.Hour
	}
	if next, found := s.Deadline(); found {
		wait = min(wait, next.Sub(at))
	}
	if next, found := s.Due(); found {
		wait = min(wait, next.Sub(wall))
	}
	if wait <= 0 {
		return
	}
	results := restore(t, s).Apply(admission.Entry{Index: s.Index() + 1, T: at.Add(wait - 1), W: wall.Add(wait - 1), Ops: []admission.Op{poll}})
	if claims := results[0].(*admission.NextDueResult).Claims; len(claims) > 0 {
		t.Fatalf("a poll was put off by %s, but claims %+v before that", wait, claims)
	}
}

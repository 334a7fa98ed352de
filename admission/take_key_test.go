package admission

import (
	"strings"
	"testing"
	"time"
)

func descriptorPool() PoolPolicy {
	return PoolPolicy{
		Name: "p", Limits: LimitsPolicy{Keys: 1}, EnvoyOptions: EnvoyOptions{DescriptorLimits: true},
		Buckets: []BucketPolicy{{Name: "b", Scope: ScopeKey, Key: "k", Capacity: 2, Refill: 2, Period: time.Minute}},
		Envoy:   []EnvoyRule{{Name: "r", Match: map[string]string{"k": "*"}, Buckets: []string{"b"}}},
	}
}

func TestKeyedTakesAreLoggedAndRestored(t *testing.T) {
	s := NewAt(Level2)
	apply := func(at time.Duration, op Op) Result {
		return s.Apply(Entry{Index: s.index + 1, T: Instant(at), Ops: []Op{op}})[0]
	}
	apply(0, ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{descriptorPool()}}, ExpectedRevision: AnyRevision})
	for i, step := range []struct {
		at              time.Duration
		part            TakePart
		logged, refused bool
	}{
		{0, TakePart{Key: "a", Tokens: 3}, false, true},
		{0, TakePart{Key: "a", Tokens: 3, Overdraw: true}, true, true},
		{0, TakePart{Key: "a", Overdraw: true}, false, true},
		{0, TakePart{Key: "b", Tokens: 1}, false, true},
		{30 * time.Second, TakePart{Key: "a", Overdraw: true}, false, false},
		{30 * time.Second, TakePart{Key: "a"}, false, true},
		{2 * time.Minute, TakePart{Key: "b", Tokens: 1}, true, false}, // the entry forgets a
	} {
		step.part.Buckets = []string{"b", DescriptorLimitBucket(time.Hour)}
		op := &Take{Pool: "p", Parts: []TakePart{step.part}}
		result, stands := s.DecideTake(Instant(step.at), op)
		if !stands {
			result = apply(step.at, op).(*TakeResult)
		}
		if stands == step.logged || result.Refused != step.refused {
			t.Errorf("step %d: logged %v, refused %v", i, !stands, result.Refused)
		}
		s = restored(t, s)
	}
}

func TestEnvoyOptionsNeedLevel2(t *testing.T) {
	ops := []Op{&Take{Parts: []TakePart{{Key: "k"}}}, &Take{Parts: []TakePart{{Overdraw: true}}}}
	for _, p := range []PoolPolicy{
		{EnvoyOptions: EnvoyOptions{Domain: "a/b"}},
		{EnvoyOptions: EnvoyOptions{DescriptorLimits: true}},
		{EnvoyOptions: EnvoyOptions{OmitHeaders: true}},
		{Envoy: []EnvoyRule{{Entries: []EnvoyEntry{{Key: "k"}}}}},
		{Envoy: []EnvoyRule{{Replaces: []string{"r"}}}},
		{Envoy: []EnvoyRule{{Overdraw: true}}},
		{Envoy: []EnvoyRule{{DenyWhenFull: true}}},
	} {
		ops = append(ops, ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{p}}})
	}
	for _, op := range ops {
		if Level1.Check(op) == nil {
			t.Errorf("level 1 accepts %+v", op)
		}
	}
}

func TestEnvoyOptionsAreValidated(t *testing.T) {
	for field, change := range map[string]func(*PoolPolicy){
		"domain":                  func(p *PoolPolicy) { p.EnvoyOptions.Domain = "other" },
		"rules[0].entries":        func(p *PoolPolicy) { p.Envoy[0].Entries = []EnvoyEntry{{Key: "k"}} },
		"rules[0].entries[0].key": func(p *PoolPolicy) { p.Envoy[0].Match, p.Envoy[0].Entries = nil, []EnvoyEntry{{}} },
		"rules[0].replaces[0]":    func(p *PoolPolicy) { p.Envoy[0].Replaces = []string{"typo"} },
		"rules[0].buckets[0]": func(p *PoolPolicy) {
			p.Envoy[0].Overdraw, p.Buckets[0].Scope, p.Buckets[0].Key = true, ScopePool, ""
		},
		"rules[0].deny_when_full": func(p *PoolPolicy) {
			p.Envoy[0].DenyWhenFull, p.Buckets[0].Scope, p.Buckets[0].Key = true, ScopePool, ""
		},
		"rules[1].buckets[0]": func(p *PoolPolicy) {
			p.Envoy = append(p.Envoy, EnvoyRule{Name: "s", Match: map[string]string{"s": "*"}, Buckets: []string{"b"}, Shadow: true})
		},
	} {
		p := descriptorPool()
		change(&p)
		if found := (Policy{Pools: []PoolPolicy{p, {Name: "other"}}}).Validate(); len(found) != 1 || !strings.HasSuffix(found[0].Field, ".envoy."+field) {
			t.Errorf("%s: got %v", field, found)
		}
	}
}

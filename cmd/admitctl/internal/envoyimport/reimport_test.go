package envoyimport_test

import (
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/envoy/descriptor"
	"github.com/admitd/admit/internal/policy"
)

// A caller that used up its limit stays refused after a changed file is imported and
// applied, and a new caller gets its whole limit.
func TestCountsSurviveAnotherImport(t *testing.T) {
	long := strings.Repeat("k", 75)
	value := func(key, value string) string {
		return "- {key: " + key + ", value: '" + value + "', rate_limit: " + twice + "}\n"
	}
	for name, c := range map[string]struct{ before, after, spent, fresh string }{
		"long key":         {value(long, "old"), value(long, "new") + value(long, "old"), long + "=old", long + "=new"},
		"non-ASCII":        {value("k", "東京"), value("k", "大阪") + value("k", "東京"), "k=東京", "k=大阪"},
		"punctuation":      {value("k", "a/b"), value("k", "a:b") + value("k", "a/b"), "k=a/b", "k=a:b"},
		"equal limit":      {userTwice, "- {key: app, rate_limit: " + twice + "}\n" + userTwice, "user=a", "app=a"},
		"limit is lowered": {"- {key: user, rate_limit: {unit: day, requests_per_unit: 3}}\n", userTwice, "user=a", "user=b"},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, head+c.before)
			for s.passes(d(c.spent)) {
			}
			next := serve(t, head+c.after)
			core, _ := policy.FromProto(next.Policy)
			if err := s.apply(admission.ApplyPolicy{Policy: core, ExpectedRevision: admission.AnyRevision}).(*admission.PolicyResult).Err; err != nil {
				t.Fatal(err)
			}
			s.rules = descriptor.Compile(&core.Pools[0])
			s.want(c.spent, s.most(d(c.spent)), 0)
			s.want(c.fresh, s.most(d(c.fresh)), 2)
		})
	}
}

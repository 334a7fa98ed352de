package apitest

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/auth/access"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

func TestCategoryScopeClaimsOnlyItsCategories(t *testing.T) {
	type poll = admitv1.NextDueRequest
	for name, c := range map[string]struct {
		scope, listed string // the credential's categories, and the pool's worker_categories
		poll          *poll
		code          codes.Code
		want          string // the claimed keys, or a part of the error
	}{
		"filled in":             {scope: "ads news gone", listed: "ads news", want: "ads news"},
		"narrowed by lanes":     {scope: "otp ads", listed: "ads", poll: &poll{Lanes: []string{"low"}}, want: "ads"},
		"named":                 {scope: "ads news", listed: "ads", poll: &poll{Categories: []string{"ads"}}, want: "ads"},
		"named outside":         {scope: "ads", listed: "ads news", poll: &poll{Categories: []string{"news"}}, code: codes.PermissionDenied, want: "set it to ads"},
		"a lane of its own":     {scope: "otp", want: "otp"},
		"a shared lane":         {scope: "export", code: codes.Unavailable, want: "add export to worker_categories of pool email"},
		"partly listed":         {scope: "ads news", listed: "ads", code: codes.Unavailable, want: "add news to worker_categories"},
		"the default lane":      {scope: "ads news", code: codes.Unavailable, want: "add ads, news to"},
		"a plan's lane":         {scope: "export import", code: codes.Unavailable, want: "add export, import to"},
		"not its tenant's lane": {scope: "export import", poll: &poll{Tenant: "acme"}, want: "export import"},
		"shared for its tenant": {scope: "export", poll: &poll{Tenant: "acme"}, code: codes.Unavailable, want: "add export to"},
		"its tenant's lane":     {scope: "ads news", poll: &poll{Tenant: "acme"}, code: codes.Unavailable, want: "add ads, news to"},
	} {
		t.Run(name, func(t *testing.T) {
			g := startGuarded(t)
			pool := admission.PoolPolicy{
				Name: "email", Lanes: []admission.LanePolicy{{Name: "high"}, {Name: "middle"}, {Name: "low"}},
				Categories:       map[string]string{"otp": "high", "export": "middle", "import": "middle", "ads": "low", "news": "low"},
				Plans:            map[string]admission.TenantPolicy{"pro": {Lane: "middle"}},
				WorkerCategories: admission.NewNames(strings.Fields(c.listed)),
			}
			g.store.apply(raftstore.Request{Op: admission.ApplyPolicy{
				ExpectedRevision: admission.AnyRevision, Force: true, Policy: admission.Policy{Pools: []admission.PoolPolicy{pool}},
			}})
			jobs := []*admitv1.EntrySpec{{Tenant: "acme", Key: "job"}}
			for category := range pool.Categories {
				jobs = append(jobs, &admitv1.EntrySpec{Tenant: "acme", Key: category, Category: category})
			}
			_, err := g.leader.Due.Schedule(g.as("admin"), &admitv1.ScheduleRequest{Pool: "email", Entries: jobs})
			wantCode(t, "Schedule", err, codes.OK)

			g.guard.Store("secret-scoped", &access.Permissions{Role: access.Dispatcher, Categories: strings.Fields(c.scope)})
			resp, err := g.leader.NextDue(g.as("scoped"), &poll{
				Pool: "email", MaxItems: 10, Tenant: c.poll.GetTenant(), Lanes: c.poll.GetLanes(), Categories: c.poll.GetCategories(),
			})
			wantCode(t, "NextDue", err, c.code)
			var keys []string
			for _, claim := range resp.GetClaims() {
				keys = append(keys, claim.GetKey())
			}
			slices.Sort(keys)
			if strings.Join(keys, " ") != c.want && !strings.Contains(status.Convert(err).Message(), c.want) {
				t.Errorf("got %v, %v; want %q", keys, err, c.want)
			}
		})
	}
}

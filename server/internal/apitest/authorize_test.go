package apitest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/auth/access"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server"
	"github.com/admitd/admit/server/internal/authz"
)

func wantCode(t *testing.T, what string, err error, want codes.Code) {
	t.Helper()
	if status.Code(err) != want {
		t.Errorf("%s: got %v, want %s", what, err, want)
	}
}

func TestEveryRPCHasARule(t *testing.T) {
	for _, m := range startGuarded(t).methods() {
		if _, ok := authz.RuleFor(fullMethod(m)); !ok {
			t.Errorf("add a rule for %s to internal/authz/rules.go", fullMethod(m))
		}
	}
	if authz.CheckMethod(nil, true, "/admit.v1.AdmissionService/New") == nil {
		t.Error("an administrator may call a method without a rule")
	}
}

func TestEveryRPCAgainstEveryRole(t *testing.T) {
	const (
		work       = " Acquire BatchAcquire Renew Release BatchRelease NextDue ReportDemand Schedule Unschedule RunNow LeaseShare Publish CommitOffset DeleteConsumer"
		tenantRead = " ListEntries GetEntry ListDead ListGroups ListPausedGroups ListPausedKeys GetTenant ListPermits GetShedding WatchShedding TopShed Explain WatchEvents ListEvents ListConsumers ListFinished GetUsage ListBudgets"
		poolRead   = " QueueHealth LaneHistory ListTenants ListWorkers GetPool"
		policyRead = " GetPolicy ListRevisions"
		members    = " ListMembers ServerReflectionInfo"
		administer = " Redrive PurgeDead CancelEntries RunEntriesNow DebugPool ApplyPolicy MovePool PutTenants UpdateTenant SetBillingPeriod DeleteTenant ResetBucket CreditBucket CorrectUsage RevokePermits Pause Resume Join Promote Remove Transfer Upgrade Backup"
		envoy      = " ShouldRateLimit GetRules LeaseRuleShare CheckRuleShares"
		change     = " Unschedule RunNow CancelEntries RunEntriesNow"
		operate    = change + " Redrive PurgeDead DeleteTenant Pause Resume"
		everything = work + tenantRead + poolRead + policyRead + members + administer + envoy + " Session"
	)
	g := startGuarded(t)
	paths := g.paths()
	for caller, may := range map[string]struct{ anyTenant, ownTenant string }{
		"worker":          {members + " Session", work + tenantRead},
		"dispatcher":      {work + tenantRead + poolRead + members + envoy + " Session", ""},
		"reader":          {tenantRead + poolRead + policyRead + members, ""},
		"tenant-reader":   {members, tenantRead},
		"sms-only":        {members + " Session", ""},
		"sms-reader":      {members + policyRead, ""},
		"billing":         {work + tenantRead + poolRead + members + " Session UpdateTenant SetBillingPeriod", ""},
		"sms-billing":     {members + " Session", ""},
		"producer":        {tenantRead + members + change + " Schedule Publish", ""},
		"tenant-producer": {members, tenantRead + change + " Schedule Publish"},
		"operator":        {tenantRead + poolRead + policyRead + members + operate + " RevokePermits", ""},
		"tenant-operator": {members + " RevokePermits", tenantRead + operate}, // the request names no permit
		"sms-operator":    {members + policyRead, ""},
		"metrics":         {"ServerReflectionInfo", ""},
		"admin":           {everything, ""},
		"no-role":         {everything, ""},
	} {
		for _, m := range g.methods() {
			for _, tenant := range []string{"acme", "rival"} {
				allowed := slices.Contains(strings.Fields(may.anyTenant), string(m.Name())) ||
					tenant == "acme" && slices.Contains(strings.Fields(may.ownTenant), string(m.Name()))
				for path, call := range paths {
					req := g.request(m.Input(), tenant)
					before := g.proposals()
					code, text := call(caller, m, req)
					if code != notOnPath && allowed == (code == codes.PermissionDenied) || !allowed && g.proposals() != before {
						t.Errorf("%s calls %s for %s over %s: allowed should be %t, got %s, %d proposals: %s",
							caller, m.Name(), tenant, path, allowed, code, g.proposals()-before, text)
					}
				}
			}
			g.store.mu.Lock() // the permits expire, and pauses end with the next Resume
			g.store.at = g.store.at.Add(time.Hour)
			g.store.mu.Unlock()
			for _, tenant := range []string{"acme", "rival"} {
				_, err := g.leader.Policy.Resume(g.as("admin"), &admitv1.ResumeRequest{Pool: "email", Target: &admitv1.ResumeRequest_Tenant{Tenant: tenant}})
				wantCode(t, "Resume", err, codes.OK)
			}
		}
	}
}

func TestNoResponseShowsAnotherTenant(t *testing.T) {
	g := startGuarded(t)
	admin := g.as("admin")
	_, err := g.leader.Acquire(admin, &admitv1.AcquireRequest{Pool: "email", Tenant: "rival", Cost: new(int64(77_777))})
	wantCode(t, "Acquire", err, codes.OK)
	_, err = g.leader.ReportDemand(admin, &admitv1.ReportDemandRequest{Pool: "email", Tenant: "rival", Category: "otp", Backlog: 77_777})
	wantCode(t, "ReportDemand", err, codes.OK)
	_, err = g.leader.Due.Schedule(admin, &admitv1.ScheduleRequest{Pool: "email", Entries: []*admitv1.EntrySpec{{Tenant: "rival", Key: "rival-job"}}})
	wantCode(t, "Schedule", err, codes.OK)
	// More than is left, so it reserves the bucket and holds back everybody behind it.
	g.store.mu.Lock()
	g.store.Index++
	g.store.State.Apply(admission.Entry{Index: g.store.Index, W: g.store.wall, Ops: []admission.Op{
		&admission.Acquire{Pool: "email", Tenant: "rival", Category: "ads", Cost: 77_777, MaxWait: time.Minute},
	}})
	g.store.mu.Unlock()
	shown := 0
	for _, m := range g.methods() {
		for path, call := range g.paths() {
			req := g.request(m.Input(), "acme")
			if explain, ok := req.(*admitv1.ExplainRequest); ok {
				explain.Key = ""
			}
			for _, caller := range []string{"worker", "tenant-producer", "tenant-operator"} {
				if _, text := call(caller, m, req); strings.Contains(text, "rival") || strings.Contains(text, `"77777"`) {
					t.Errorf("%s over %s shows another tenant to %s: %s", m.Name(), path, caller, text)
				}
			}
			if _, text := call("dispatcher", m, req); strings.Contains(text, "rival") || strings.Contains(text, `"77777"`) {
				shown++
			}
		}
	}
	if shown < 10 {
		t.Errorf("only %d responses to a dispatcher show the other tenant, so the test proves little", shown)
	}
}

func TestCategoryScopeKeepsAWorkerOffOtherLanes(t *testing.T) {
	g := startGuarded(t)
	h, marketer := g.follower, g.as("marketer")
	entry := func(key, category string) *admitv1.ScheduleRequest {
		return &admitv1.ScheduleRequest{Pool: "email", Entries: []*admitv1.EntrySpec{{Tenant: "acme", Key: key, Category: category}}}
	}
	_, err := h.Due.Schedule(g.as("worker"), entry("code", "otp"))
	wantCode(t, "an unscoped worker's Schedule", err, codes.OK)
	_, err = h.Due.Schedule(marketer, entry("sale", "ads"))
	wantCode(t, "Schedule in scope", err, codes.OK)
	for what, call := range map[string]func() (any, error){
		"Acquire otp": func() (any, error) {
			return h.Acquire(marketer, &admitv1.AcquireRequest{Pool: "email", Tenant: "acme", Category: "otp"})
		},
		"Acquire without a category": func() (any, error) {
			return h.Acquire(marketer, &admitv1.AcquireRequest{Pool: "email", Tenant: "acme"})
		},
		"Schedule otp":     func() (any, error) { return h.Due.Schedule(marketer, entry("new", "otp")) },
		"replace an entry": func() (any, error) { return h.Due.Schedule(marketer, entry("code", "ads")) },
		"cancel an entry": func() (any, error) {
			return h.Due.Unschedule(marketer, &admitv1.UnscheduleRequest{Pool: "email", Tenant: "acme", Key: "code"})
		},
		"poll the lane": func() (any, error) {
			return h.NextDue(marketer, &admitv1.NextDueRequest{Pool: "email", Lanes: []string{"transactional"}})
		},
		"release its permit": func() (any, error) {
			return h.Release(marketer, &admitv1.ReleaseRequest{Token: g.permit("acme", "otp")})
		},
	} {
		_, err := call()
		wantCode(t, what, err, codes.PermissionDenied)
	}
	policy, _, _ := g.store.State.Policy()
	email := policy.Pools[0]
	email.WorkerCategories = admission.NewNames([]string{"ads"}) // the follower has to catch up to see this
	g.store.apply(raftstore.Request{Op: admission.ApplyPolicy{
		ExpectedRevision: admission.AnyRevision, Policy: admission.Policy{Pools: []admission.PoolPolicy{email, policy.Pools[1]}},
	}})
	polled, err := h.NextDue(marketer, &admitv1.NextDueRequest{Pool: "email", MaxItems: 10})
	if len(polled.GetClaims()) != 1 || polled.GetClaims()[0].GetKey() != "sale" {
		t.Errorf("claimed %v, %v; want only the marketing entry", polled.GetClaims(), err)
	}
}

func TestOneForeignItemDeniesTheBatch(t *testing.T) {
	g := startGuarded(t)
	_, err := g.leader.BatchAcquire(g.as("worker"), &admitv1.BatchAcquireRequest{Requests: []*admitv1.AcquireRequest{
		{Pool: "email", Tenant: "acme"}, {Pool: "email", Tenant: "rival"},
	}})
	want := "requests[1].tenant is outside the scope of this credential; set it to acme"
	if status.Convert(err).Message() != want || g.proposals() != 0 {
		t.Errorf("got %v after %d proposals, want %q", err, g.proposals(), want)
	}
}

func TestRequestIDsOfTenantsDoNotCollide(t *testing.T) {
	g := startGuarded(t)
	g.guard.Store("secret-rival", &server.Permissions{Role: access.Worker, Tenants: access.Scope{"rival"}})
	for caller, tenant := range map[string]string{"worker": "acme", "rival": "rival"} {
		_, err := g.leader.Due.Schedule(g.as(caller), &admitv1.ScheduleRequest{
			Pool: "email", RequestId: "1", Entries: []*admitv1.EntrySpec{{Tenant: tenant, Key: tenant}},
		})
		wantCode(t, "Schedule", err, codes.OK)
		for _, replayed := range []bool{false, true} {
			resp, err := g.leader.NextDue(g.as(caller), &admitv1.NextDueRequest{Pool: "email", MaxItems: 1, RequestId: "1"})
			if len(resp.GetClaims()) != 1 || resp.GetClaims()[0].GetKey() != tenant || resp.GetReplayed() != replayed {
				t.Errorf("%s polled %v, %v", caller, resp, err)
			}
		}
	}
}

func TestOnlyPoolFeedbackPausesThePool(t *testing.T) {
	for caller, wantPaused := range map[string]bool{"worker": false, "trusted": true, "dispatcher": true} {
		g := startGuarded(t)
		_, err := g.follower.Release(g.as(caller), &admitv1.ReleaseRequest{
			Token: g.permit("acme", ""), Outcome: admitv1.Outcome_OUTCOME_THROTTLED, ActualCost: new(int64(5000)),
		})
		wantCode(t, "Release", err, codes.OK)
		health, err := g.leader.Status.QueueHealth(g.as("admin"), &admitv1.QueueHealthRequest{Pool: "email"})
		wantCode(t, "QueueHealth", err, codes.OK)
		if b := health.GetPools()[0].GetBuckets()[0]; b.GetPaused() != wantPaused || (b.GetLevel() == 95_000) != wantPaused {
			t.Errorf("after a release by %s the bucket is %v", caller, b)
		}
	}
}

func TestPoolScopeHidesOtherPools(t *testing.T) {
	g := startGuarded(t)
	move := &admitv1.MovePoolRequest{Pool: "email", Step: admitv1.MovePoolRequest_STEP_START, To: "new:7420"}
	if _, err := g.leader.Policy.MovePool(g.as("admin"), move); err != nil {
		t.Fatal(err)
	}
	health, _ := g.leader.Status.QueueHealth(g.as("sms-reader"), &admitv1.QueueHealthRequest{})
	policy, _ := g.leader.Policy.GetPolicy(g.as("sms-reader"), &admitv1.GetPolicyRequest{})
	revisions, _ := g.leader.Policy.ListRevisions(g.as("sms-reader"), &admitv1.ListRevisionsRequest{})
	for _, text := range []string{health.String(), policy.String(), revisions.String()} {
		if strings.Contains(text, "email") || !strings.Contains(text, "sms") {
			t.Errorf("want only pool sms in %s", text)
		}
	}
}

func TestRevocationEndsOpenCalls(t *testing.T) {
	for want, change := range map[codes.Code]func(*roleGuard){
		codes.Unauthenticated: func(g *roleGuard) { g.Delete("secret-dispatcher") },
		codes.Unavailable:     func(g *roleGuard) { g.Store("secret-dispatcher", &server.Permissions{Role: access.Metrics}) },
	} {
		t.Run(want.String(), func(t *testing.T) {
			t.Parallel()
			g := startGuarded(t)
			ctx := g.as("dispatcher")
			session, _ := admitv1.NewSessionServiceClient(g.leader.Conn).Session(ctx)
			_ = session.Send(&admitv1.SessionRequest{Calls: []*admitv1.SessionCall{{Id: 1}}})
			_, err := session.Recv()
			wantCode(t, "open a session", err, codes.OK)
			watch, _ := g.leader.Status.WatchShedding(ctx, &admitv1.WatchSheddingRequest{Pool: "email", Stale: true})
			_, err = watch.Recv()
			wantCode(t, "open a watch", err, codes.OK)
			parked := NewStore()
			parked.Park = make(chan struct{})
			poller := startWith(t, parked, server.Options{Guard: g.guard}, insecure.NewCredentials())
			go func() {
				<-parked.Park
				change(g.guard)
			}()
			_, err = poller.NextDue(ctx, &admitv1.NextDueRequest{Pool: "email", MaxWait: durationpb.New(time.Minute)})
			wantCode(t, "long poll", err, want)
			_, err = session.Recv()
			wantCode(t, "session", err, want)
			_, err = watch.Recv()
			wantCode(t, "watch", err, want)
		})
	}
}

func TestAuditLog(t *testing.T) {
	g := startGuarded(t)
	pause := &admitv1.PauseRequest{Pool: "email", Target: &admitv1.PauseRequest_Tenant{Tenant: "acme"}}
	for _, caller := range []string{"admin", "worker", "unknown", "expired"} {
		_, _ = g.follower.Policy.Pause(g.as(caller), pause)
	}
	_, _ = g.follower.Acquire(g.as("worker"), &admitv1.AcquireRequest{Pool: "email", Tenant: "acme"})
	for _, caller := range []string{"worker", "dispatcher", "admin"} {
		_, _ = g.follower.Due.Unschedule(g.as(caller), &admitv1.UnscheduleRequest{Pool: "email", Tenant: "acme", Key: "job"})
	}
	lines := slices.DeleteFunc(slices.Concat(g.follower.Log.Lines(), g.leader.Log.Lines()), func(l string) bool {
		return !strings.Contains(l, "msg=audit")
	})
	for i, want := range []string{
		"event=change action=/admit.v1.PolicyService/Pause caller=admin role=admin",
		"event=denied action=/admit.v1.PolicyService/Pause caller=worker role=worker",
		`event=denied action=/admit.v1.PolicyService/Pause caller=""`,
		"event=denied action=/admit.v1.PolicyService/Pause caller=expired",
		"event=change action=/admit.v1.DueWorkService/Unschedule caller=admin role=admin",
	} {
		if len(lines) != 5 || !strings.Contains(lines[i], want) || strings.Contains(lines[i], "secret") {
			t.Fatalf("want line %d of 5 to have %q and no token:\n%s", i, want, strings.Join(lines, "\n"))
		}
	}
	if !strings.Contains(lines[0], "acme") {
		t.Errorf("the change does not say what was paused: %s", lines[0])
	}
}

func TestACreditIsAuditedWithItsAmount(t *testing.T) {
	g := startGuarded(t)
	_, err := g.leader.Acquire(g.as("admin"), &admitv1.AcquireRequest{Pool: "email", Tenant: "acme"})
	wantCode(t, "Acquire", err, codes.OK)
	resp, err := g.follower.Policy.CreditBucket(g.as("admin"), &admitv1.CreditBucketRequest{Pool: "email", Bucket: "provider", Tokens: 9})
	if err != nil || resp.GetReturned() != 1 {
		t.Fatalf("got %v, %v; want 1 token returned", resp, err)
	}
	lines := slices.Concat(g.follower.Log.Lines(), g.leader.Log.Lines())
	if !slices.ContainsFunc(lines, func(l string) bool {
		return strings.Contains(l, "PolicyService/CreditBucket caller=admin") && strings.Contains(l, "provider") && strings.Contains(l, "returned=1")
	}) {
		t.Errorf("no audit line has the caller, the bucket and the amount:\n%s", strings.Join(lines, "\n"))
	}
}

func TestTheBillingRolesChangesAreAudited(t *testing.T) {
	g := startGuarded(t)
	_, err := g.follower.Policy.UpdateTenant(g.as("billing"), &admitv1.UpdateTenantRequest{Pool: "email", Tenant: &admitv1.Tenant{Id: "acme", Weight: new(int64(2))}})
	wantCode(t, "UpdateTenant", err, codes.OK)
	want := "event=change action=/admit.v1.PolicyService/UpdateTenant caller=billing role=billing"
	if log := strings.Join(g.follower.Log.Lines(), "\n"); !strings.Contains(log, want) {
		t.Errorf("want %q in:\n%s", want, log)
	}
}

package sidecar

import (
	"os"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// These shares outlast the test, so only a pause can end them.
const longShares = "pools: [{name: api, buckets: [{name: provider, scope: POOL, capacity: 1000000, " +
	"refill: 1000, period: 1s, share: {max: 500000, ttl: 60s, idle_return: 60s}}]}]"

func TestPauseStopsShares(t *testing.T) {
	for _, cause := range []string{"429 via sidecar", "429 via node", "bucket", "tenant", "lane"} {
		t.Run(cause, func(t *testing.T) {
			n := realNode(t, func(c *config.Config) {
				if err := os.WriteFile(c.PolicyFile, []byte(longShares), 0o600); err != nil {
					t.Fatal(err)
				}
			})
			take := func(c admitv1.AdmissionServiceClient, cost int64) *admitv1.AcquireResponse {
				resp, err := c.Acquire(soon(t), &admitv1.AcquireRequest{Pool: "api", Tenant: "acme", RateOnly: true, Cost: &cost})
				if err != nil {
					t.Fatal(err)
				}
				return resp
			}
			var sidecars []admitv1.AdmissionServiceClient
			for range 2 {
				p, _ := runs(t, n, Config{Listen: "127.0.0.1:0", Options: Options{MaxShares: 10}})
				c := admitv1.NewAdmissionServiceClient(calls(t, p.Addr()))
				take(c, 50_000) // sizes the share
				eventually(t, "a local grant", func() bool { return take(c, 1).GetSource() == admitv1.DecisionSource_DECISION_SOURCE_SHARE })
				sidecars = append(sidecars, c)
			}
			held, err := sidecars[0].Acquire(soon(t), &admitv1.AcquireRequest{Pool: "api", Tenant: "other"})
			if err != nil {
				t.Fatal(err)
			}
			permit, direct := held.GetDecision().GetPermit(), calls(t, n.GRPCAddr())
			throttled := &admitv1.ReleaseRequest{Token: permit.GetToken(), Outcome: admitv1.Outcome_OUTCOME_THROTTLED, RetryAfter: durationpb.New(time.Minute)}
			pause := &admitv1.PauseRequest{Pool: "api"}
			switch cause {
			case "429 via sidecar":
				_, err = sidecars[0].Release(soon(t), throttled)
			case "429 via node":
				_, err = admitv1.NewAdmissionServiceClient(direct).Release(soon(t), throttled)
			case "bucket":
				pause.Target = &admitv1.PauseRequest_Bucket{Bucket: "provider"}
			case "tenant":
				pause.Target = &admitv1.PauseRequest_Tenant{Tenant: "acme"}
			case "lane":
				pause.Target = &admitv1.PauseRequest_Lane{Lane: permit.GetLane()}
			}
			if pause.Target != nil {
				_, err = admitv1.NewPolicyServiceClient(direct).Pause(soon(t), pause)
			}
			if err != nil {
				t.Fatal(err)
			}
			paused := time.Now()
			for _, c := range sidecars {
				eventually(t, "a denial", func() bool { return take(c, 1).GetDecision().GetShed() != nil })
			}
			t.Logf("both sidecars stopped after %s", time.Since(paused))
		})
	}
}

package e2e

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestAnAdaptiveLimitIsReportedAfterAFailover(t *testing.T) {
	t.Parallel()
	const pool = "self-hosted"
	c := startProxyCluster(t, pool, "  events: {}\n")
	work := client.Work{Pool: pool, Tenant: "a"}
	if err := c.api.Do(t.Context(), work, func(ctx context.Context, _ *client.Permit) error { // both slots are in use
		return c.api.Do(ctx, work, func(context.Context, *client.Permit) error { return nil })
	}); err != nil {
		t.Fatal(err)
	}
	c.Nodes[c.Leader()].Kill()
	harness.WaitFor(t, patience, "a new leader", func() bool { return c.Nodes[c.Leader()].Running() })
	leader := c.Nodes[c.Leader()]
	api := leader.Dial()
	harness.WaitFor(t, patience, "the limit in the history", func() bool {
		resp, _ := api.Status().LaneHistory(t.Context(), &admitv1.LaneHistoryRequest{Pool: pool})
		all := resp.GetSamples()
		return len(all) > 0 && all[len(all)-1].GetLimits()[0].GetLimit() == 4
	})
	list, err := api.Events().ListEvents(t.Context(), &admitv1.ListEventsRequest{Pool: pool, Types: []string{"admit.limit.changed"}})
	if err != nil || list.GetEvents()[0].GetLimitChange().GetLimit() != 3 {
		t.Errorf("the events are %v, %v", list, err)
	}
	resp, err := http.Get("http://" + leader.HTTPAddr() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	metrics, _ := io.ReadAll(resp.Body)
	for _, want := range []string{
		`admit_adaptive_limit{bucket="slots",pool="self-hosted"} 4`, `admit_adaptive_last_change{bucket="slots",cause="SUCCESS",pool="self-hosted"} 1`,
	} {
		if !strings.Contains(string(metrics), want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

package apitest

import (
	"fmt"
	"strings"
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func countsText(c *admitv1.TrafficCounts) string {
	text := fmt.Sprintf("granted %d cost %d usage %d refused %d", c.GetGranted(), c.GetCost(), c.GetUsage(), c.GetRefused())
	for _, r := range c.GetRefusals() {
		text += fmt.Sprint(" ", strings.TrimPrefix(r.GetReason().String(), "REASON_"), "=", r.GetCount())
	}
	return text
}

func WantRow(t *testing.T, row *admitv1.TenantTraffic, want string) {
	t.Helper()
	if got := row.GetTenant() + ": " + countsText(row.GetLast_15Minutes()); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func (h *Client) WantTraffic(t *testing.T, pool string, want ...string) *admitv1.PoolTraffic {
	t.Helper()
	top := Succeeds(h.Status.TopShed(Soon(t), &admitv1.TopShedRequest{Pool: pool, LongWindow: true}))(t).GetTraffic()
	if len(top.GetTenants()) != len(want) {
		t.Fatalf("got %v, want %q", top, want)
	}
	for i, row := range top.GetTenants() {
		WantRow(t, row, want[i])
	}
	return top
}

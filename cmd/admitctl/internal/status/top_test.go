package status

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

var updateTop = flag.Bool("update-top", false, "write testdata/top.txt as it is now")

// busyTop has more of everything than fits.
func busyTop() topView {
	v := topView{
		health: &admitv1.QueueHealthResponse{PolicyRevision: 12, LogIndex: 3456789, ClusterTime: durationpb.New(50 * time.Hour)},
		members: &admitv1.ListMembersResponse{Members: []*admitv1.Member{
			{NodeId: "node-1", Reachable: true}, {NodeId: "node-2", Reachable: true}, {NodeId: "node-3"},
		}},
	}
	for i := range 6 {
		p := &admitv1.PoolHealth{
			Pool: fmt.Sprintf("pool-%d-with-a-name-that-is-far-too-long", i), Active: 123456 * int64(i), MaxActive: proto.Int64(1 << 31),
			Waiting: 10000, Dead: 12345678, Held: []*admitv1.HeldTotal{{Reason: admitv1.Reason_REASON_POOL_CAP, Tenants: 1234567}},
			Buckets: []*admitv1.BucketHealth{{Bucket: "provider", Level: 38, Capacity: 60}, {Bucket: "daily", Level: -5, Capacity: 1 << 53, Paused: true, PausedFor: durationpb.New(14 * time.Minute)}},
		}
		for j := range 5 {
			p.Lanes = append(p.Lanes, &admitv1.LaneHealth{
				Lane: fmt.Sprintf("lane-%d", j), Depth: 9999999, OldestAge: durationpb.New(time.Duration(j) * 90 * time.Second), Waiting: 10000, Active: 7,
				Yielding: j == 2, Paused: j == 3,
			})
		}
		v.health.Pools = append(v.health.Pools, p)
	}
	v.pool = v.health.GetPools()[0]
	for i := range 30 {
		v.held = append(v.held, &admitv1.TopTenant{Tenant: "t", Held: []*admitv1.HeldTenant{{
			Tenant: fmt.Sprintf("tenant-%d-of-a-very-long-name", i), Lane: "lane-1-or-so-long", Reason: admitv1.Reason_REASON_PROVIDER_PAUSED,
			Due: 1234567, Waiting: 1000, OldestAge: durationpb.New(time.Hour), RetryAfter: durationpb.New(1500 * time.Millisecond),
		}}})
	}
	v.traffic.PoolTraffic = &admitv1.PoolTraffic{LastMinute: &admitv1.TrafficCounts{Granted: 180, Usage: 180, Refused: 30_000_000}}
	for i := range 30 {
		v.traffic.Tenants = append(v.traffic.Tenants, &admitv1.TenantTraffic{
			Tenant: fmt.Sprintf("refused-%d-of-a-very-long-name", i), Weight: 1000, LastMinute: &admitv1.TrafficCounts{
				Refused: 1_000_000, Refusals: []*admitv1.RefusalCount{
					{Reason: admitv1.Reason_REASON_PROVIDER_PAUSED, Count: 900_000}, {Reason: admitv1.Reason_REASON_POOL_CAP, Count: 100_000},
				},
			},
		})
	}
	v.traffic.Tenants = append(v.traffic.Tenants, &admitv1.TenantTraffic{
		Tenant: "hog", Weight: 1, LastMinute: &admitv1.TrafficCounts{Granted: 180, Usage: 180},
	})
	return v
}

func TestTopSaysNobodyIsHeldBackOnlyIfItKnows(t *testing.T) {
	refused := &admitv1.TrafficCounts{Refused: 1}
	for name, c := range map[string]struct {
		traffic *admitv1.PoolTraffic
		says    bool
	}{
		"grants only":     {&admitv1.PoolTraffic{LastMinute: &admitv1.TrafficCounts{Granted: 1}}, true},
		"refusals":        {&admitv1.PoolTraffic{LastMinute: refused}, false},
		"scoped refusals": {&admitv1.PoolTraffic{Tenants: []*admitv1.TenantTraffic{{Tenant: "acme", LastMinute: refused}}}, false},
		"no leader":       {nil, false},
	} {
		frame := topView{pool: &admitv1.PoolHealth{}, traffic: trafficView{PoolTraffic: c.traffic}}.frame()
		if strings.Contains(frame, "nobody is held back") != c.says {
			t.Errorf("%s:\n%s", name, frame)
		}
	}
}

func TestTopNamesTheFailureCode(t *testing.T) {
	pool := &admitv1.PoolHealth{Pool: "email", Lanes: []*admitv1.LaneHealth{
		{Lane: "urgent", Failed: 1, FailureCode: "Timeout"}, {Lane: "bulk", Failed: 2, FailureCode: "http|500"},
	}}
	frame := topView{pool: pool, traffic: trafficView{PoolTraffic: &admitv1.PoolTraffic{}}}.frame()
	want := "failed: 2 to retry in lane bulk, most often with http|500\n  admitctl jobs list email --lane bulk --failure-code 'http|500'\n"
	if !strings.Contains(frame, want) || strings.Contains(frame, "nobody is held back") {
		t.Errorf("the frame lacks %q, or plays it down:\n%s", want, frame)
	}
}

// A frame fits 80 columns and 24 lines, whatever there is.
func TestTopFrame(t *testing.T) {
	troubled := busyTop()
	troubled.trouble = strings.Repeat("can't reach it. ", 20)
	failing := busyTop()
	failing.pool.Buckets = append(failing.pool.Buckets, failing.pool.GetBuckets()...)
	failing.pool.Lanes[4].Failed, failing.pool.Lanes[4].FailureCode = 1, strings.Repeat("long", 32)
	for name, v := range map[string]topView{"busy": busyTop(), "failing": failing, "troubled": troubled, "empty": {}} {
		lines := strings.Split(strings.TrimSuffix(v.frame(), "\n"), "\n")
		if len(lines) > frameHeight {
			t.Errorf("%s: %d lines", name, len(lines))
		}
		for _, line := range lines {
			if n := len([]rune(line)); n > frameWidth {
				t.Errorf("%s: %d columns: %s", name, n, line)
			}
		}
	}
	got := busyTop().frame()
	if *updateTop {
		if err := os.WriteFile("testdata/top.txt", []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile("testdata/top.txt")
	if err != nil || got != string(want) {
		t.Errorf("%v: the frame is not that of testdata/top.txt:\n%s", err, got)
	}
}

func TestTopShowsOutcomesAndSharesOfTurns(t *testing.T) {
	frame := topView{pool: &admitv1.PoolHealth{}, traffic: trafficView{PoolTraffic: &admitv1.PoolTraffic{
		LastMinute: &admitv1.TrafficCounts{Granted: 109, Usage: 109, FairUsage: proto.Int64(10)},
		Tenants: []*admitv1.TenantTraffic{
			{Tenant: "big", LastMinute: &admitv1.TrafficCounts{Granted: 100, Usage: 100, FairUsage: proto.Int64(1)}},
			{Tenant: "small", LastMinute: &admitv1.TrafficCounts{Granted: 9, Usage: 9}},
		},
		Outcomes: []*admitv1.LaneOutcomes{
			{Lane: "bulk", LastMinute: &admitv1.PermitOutcomes{Throttled: 100, Done: 1}},
			{Lane: "idle"},
			{Lane: "urgent", LastMinute: &admitv1.PermitOutcomes{Done: 6, Expired: 2}},
		},
	}}}.frame()
	words := strings.Join(strings.Fields(frame), " ")
	for _, want := range []string{"ended: 100 throttled, 2 expired, 7 done; 429s in bulk TENANT", "small 9 90% 0 big 100 10% 0", batchNote} {
		if !strings.Contains(words, want) {
			t.Errorf("the frame lacks %q:\n%s", want, frame)
		}
	}
	if strings.Contains(frame, "nobody is held back") {
		t.Errorf("the frame plays down the 429s:\n%s", frame)
	}
}

package simulate

import (
	"testing"
	"time"
)

func TestTimeFromDueToDone(t *testing.T) {
	const (
		policy = "pools: [{name: p, max_active: 1, lanes: [{name: idle}, {name: busy}], retry: {base: 1h, max: 1h}}]"
		direct = "\nworkers: [{name: w, kind: wait, max_wait: 1m, count: 1, streams: [s]}]"
	)
	for name, c := range map[string]struct {
		stream, workers string
		want            FinishReport
	}{
		"queueing and work count":      {"work: 1s", polled, FinishReport{4, 0, 0, "2s", "4s", "4s"}},
		"a wait for a worker counts":   {"work: 1s", direct, FinishReport{4, 0, 0, "2s", "4s", "4s"}},
		"expired jobs count":           {"work: 1s, deadline_in: 1500ms", polled, FinishReport{4, 2, 0, "2s", "never", "never"}},
		"dead letters count":           {"work: 1s, failure_rate: 1, max_attempts: 1", polled, FinishReport{4, 4, 0, "never", "never", "never"}},
		"a failed direct job counts":   {"work: 1s, failure_rate: 1", direct, FinishReport{4, 4, 0, "never", "never", "never"}},
		"unfinished jobs count":        {"work: 4s", polled, FinishReport{4, 0, 2, "8s", "unfinished", "unfinished"}},
		"failed jobs rank last of all": {"work: 6s, deadline_in: 7s", polled, FinishReport{4, 2, 1, "unfinished", "never", "never"}},
	} {
		t.Run(name, func(t *testing.T) {
			workload := "duration: 10s\nstreams: [{name: s, tenant: a, arrivals: {burst: {count: 4, at: 1s}}, " + c.stream + "}]" + c.workers
			lanes := replay(t, policy, workload).report(0).Pools[0].Lanes
			if lanes[0].Finish != nil || *lanes[1].Finish != c.want {
				t.Errorf("got %+v and %+v, want nil and %+v", lanes[0].Finish, lanes[1].Finish, c.want)
			}
		})
	}
}

func TestTimeFromDueToDoneIncludesRetries(t *testing.T) {
	r := replay(t, "pools: [{name: p, max_active: 1}]", `
duration: 1m
streams:
- {name: s, tenant: a, arrivals: {burst: {count: 1}}, work: 1s, throttle: {rate: 0.75, retry_after: 2s}}
drain: 24h`+polled)
	lane := r.report(0).Pools[0].Lanes[0]
	took, err := time.ParseDuration(lane.Finish.Max)
	if least := time.Duration(lane.Grants-1) * 2 * time.Second; err != nil || lane.Grants < 2 || took < least || lane.WaitMax != "0s" {
		t.Errorf("got %+v and %+v, want several attempts without a wait, and at least %s", lane, lane.Finish, least)
	}
}

package admission

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// retryStory has a pool whose failed jobs wait for an hour.
func retryStory(t *testing.T) *story {
	p := mailPool(1_000_000, "urgent", "bulk")
	p.Buckets = nil
	p.Retry.Base, p.Retry.Max = time.Hour, time.Hour
	return tell(t, p)
}

// tryOnce runs a new job of the lane bulk, and releases it with that outcome and code.
func (s *story) tryOnce(key string, outcome Outcome, code string) {
	s.Helper()
	s.plan(JobSpec{Tenant: "a", Key: key, Category: "bulk", Relative: true})
	s.release(s.poll(1)[0].Permit.Token, with(outcome), func(r *Release) { r.FailureCode = code })
}

func TestFailuresLastAsLongAsTheirJobsRetry(t *testing.T) {
	s := retryStory(t)
	listed := func(code string) (keys []string) {
		rows, _ := s.Snapshot().ListJobs(ListFilter{Pool: "p", FailureCode: code}, 0, 0, 10)
		for _, row := range rows {
			keys = append(keys, row.Key)
		}
		return keys
	}
	s.tryOnce("throttled", OutcomeThrottled, "Throttled")
	s.tryOnce("dead", OutcomeDead, "Timeout")
	want(t, "after a 429 and a dead letter", len(s.Failures("p")), 0)
	s.tryOnce("plain", OutcomeFailed, "")
	want(t, "without a code", s.Failures("p")[0], LaneFailures{"bulk", 1, ""})
	s.tryOnce("slow", OutcomeFailed, "Timeout")
	s.tryOnce("first", OutcomeFailed, "http.500")
	s.tryOnce("second", OutcomeFailed, "http.500")
	s.plan(in(24*time.Hour, "a", "untried"))
	s.wait(20 * time.Minute)
	want(t, "long after the failures", s.Failures("p")[0], LaneFailures{"bulk", 4, "http.500"})
	want(t, "the jobs with the commonest code", len(listed("http.500")), 2)
	want(t, "the jobs with another code", strings.Join(listed("Timeout"), " "), "slow")

	s.wait(2 * time.Hour)
	for range 5 {
		s.release(s.poll(1)[0].Permit.Token)
	}
	want(t, "once they are done", len(s.Failures("p")), 0)
}

func TestTheCommonestCodeIsNotThatOfTheOldestJobs(t *testing.T) {
	s := retryStory(t)
	for i := range failureSample + 20 {
		code := "http.500"
		if i < failureSample/2+5 {
			code = "Timeout"
		}
		s.tryOnce(strconv.Itoa(i), OutcomeFailed, code)
	}
	want(t, "failures", s.Failures("p")[0], LaneFailures{"bulk", failureSample + 20, "http.500"})
}

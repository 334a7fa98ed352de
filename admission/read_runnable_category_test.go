package admission

import (
	"fmt"
	"testing"
	"time"
)

func TestEachWorkerCategoryCanScaleFromZero(t *testing.T) {
	rate := BucketPolicy{Name: "rate", Scope: ScopePool, Capacity: 3, Refill: 1, Period: time.Hour}
	own := rate
	own.Scope = ScopeTenant
	for name, c := range map[string]struct {
		pool PoolPolicy
		full string
	}{
		"tenant cap":    {PoolPolicy{Defaults: TenantPolicy{MaxActive: 3}}, ":0+1 email:0+1 export:3+0 "},
		"pool cap":      {PoolPolicy{MaxActive: 3}, ":0+1 email:0+1 export:3+0 "},
		"pool bucket":   {PoolPolicy{Buckets: []BucketPolicy{rate}}, ":0+1 email:0+1 export:3+0 "},
		"tenant bucket": {PoolPolicy{Buckets: []BucketPolicy{own}}, ":0+1 email:0+1 export:3+0 "},
		"spent quota":   {PoolPolicy{Buckets: []BucketPolicy{{Name: "trial", Scope: ScopeTenant, Capacity: 3, OneShot: true}}}, ":0+0 email:0+0 export:3+0 "},
	} {
		t.Run(name, func(t *testing.T) {
			c.pool.Categories = map[string]string{"email": "default", "export": "default", "other": "default"}
			c.pool.WorkerCategories = NewNames([]string{"email", "export"})
			s := tell(t, c.pool)
			for i := range 15 {
				spec := in(0, "a", fmt.Sprint(i))
				spec.Category = []string{"email", "export", "other"}[i%3]
				s.plan(spec)
			}
			jobs := func() (text string) {
				for _, j := range s.RunnableByCategory(s.t, "p") {
					text += fmt.Sprintf("%s:%d+%d ", j.Category, j.Running, j.Startable)
				}
				return text
			}
			want(t, "without workers", jobs(), ":0+3 email:0+3 export:0+3 ")
			s.do(&NextDue{Pool: "p", MaxItems: 10, Categories: []string{"export"}})
			want(t, "while exports take everything", jobs(), c.full)
		})
	}
}

func TestALaneAgesFromWhenItIsAdded(t *testing.T) {
	s := tell(t, PoolPolicy{Lanes: []LanePolicy{{Name: "old"}}})
	s.wait(time.Hour)
	s.put(PoolPolicy{Lanes: []LanePolicy{{Name: "old"}, {Name: "new"}}})
	s.wait(time.Minute)
	lanes := s.RunnableByCategory(s.t, "p")
	want(t, "the old lane", lanes[0].LaneAge, time.Hour+time.Minute)
	want(t, "the new lane", lanes[1].LaneAge, time.Minute)
}

func TestHealthShowsWhoBorrowsNow(t *testing.T) {
	policy := PoolPolicy{Defaults: TenantPolicy{PreferredActive: new(int64(2))}}
	s := tell(t, policy)
	check := func(what string, wanted [3]int64) {
		t.Helper()
		for _, st := range []*State{s.State, restored(t, s.State)} {
			l := st.Health(s.t, s.w, "p")[0].Lanes[0]
			want(t, what+": entitled, borrowed, waiting", [3]int64{l.Entitled, l.Borrowed, l.ReclaimWait}, wanted)
		}
	}
	s.plan(in(0, "a", "1"), in(0, "a", "2"), in(0, "a", "3"), in(0, "a", "4"))
	running := s.poll(4)
	s.plan(in(0, "b", "1"))
	check("the workers are the limit", [3]int64{2, 2, 1})
	s.release(running[0].Permit.Token)
	s.release(running[1].Permit.Token)
	check("back at preferred_active", [3]int64{2, 0, 0})
	policy.Defaults.PreferredActive = new(int64(1))
	s.put(policy)
	check("after an edit", [3]int64{1, 1, 1})
}

package limit

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/policy"
	"github.com/admitd/admit/internal/dev/seeds"
)

func pacedFixture(capacity int64, period time.Duration) *fixture {
	f := newFixture(policy.Bucket{Name: "b", Scope: policy.ScopePool, Capacity: capacity, Period: period, Sliding: true})
	f.bucket().Take(capacity)
	f.bucket().Pace()
	return f
}

func TestPacedBurstComesBackEvenly(t *testing.T) {
	f := pacedFixture(10, 50*time.Second)
	f.wait(49)
	want(t, "available before the period", f.bucket().Available(), 0)
	for n := range int64(10) {
		want(t, "ready at", f.bucket().ReadyAt(n+1, 0), logtime.Instant(50+5*n)*second)
	}
	f.wait(11)
	want(t, "available after 60 s", f.bucket().Available(), 3)
	f.bucket().Credit(2)
	want(t, "available after a credit", f.bucket().Available(), 5)
	f.bucket().Credit(5)
	f.bucket().Take(10)
	f.wait(50)
	want(t, "available after a burst that came later", f.bucket().Available(), 10)
}

func TestPacingDoesNotProlongADebt(t *testing.T) {
	f := pacedFixture(10, 50*time.Second)
	f.wait(1)
	f.bucket().Settle(1001, Untracked, 0)
	f.bucket().Pace()
	want(t, "full at", f.bucket().ReadyAt(10, 0), 96*second)
}

// ReadyAt is the first instant with that many tokens, also where a token's share of the period is a fraction.
func TestPacedReadyAtIsExact(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.First(), 0))
	for range 300 {
		capacity, period := 1+random.Int64N(1<<random.IntN(40)), time.Second+time.Duration(random.Int64N(1000))
		f := pacedFixture(capacity, period)
		for range 20 {
			n := 1 + random.Int64N(capacity)
			if at := f.bucket().ReadyAt(n, 0); at > f.now {
				if f.now = at - 1; f.bucket().Available() >= n {
					t.Fatalf("capacity %d in %v: has %d before %d", capacity, period, n, at)
				}
				f.now = at
			}
			if got := f.bucket().Available(); got < n {
				t.Fatalf("capacity %d in %v: has %d at %d, want %d", capacity, period, got, f.now, n)
			}
			f.bucket().Take(1 + random.Int64N(n))
			if random.IntN(2) == 0 {
				f.bucket().Pace()
			}
		}
	}
}

package client_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/dev/bubble"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// fakeScheduler records request IDs, and returns its errors before it succeeds.
type fakeScheduler struct {
	admitv1.UnimplementedDueWorkServiceServer
	errs  []error
	delay time.Duration
	ids   []string
}

func (f *fakeScheduler) Schedule(ctx context.Context, r *admitv1.ScheduleRequest) (*admitv1.ScheduleResponse, error) {
	f.ids = append(f.ids, r.GetRequestId())
	hold(ctx, f.delay)
	if n := len(f.ids); n <= len(f.errs) {
		return nil, f.errs[n-1]
	}
	return &admitv1.ScheduleResponse{}, nil
}

func TestScheduleRetries(t *testing.T) {
	lost := refusal(codes.Unavailable, "OUTCOME_UNKNOWN", 0)
	for name, tc := range map[string]struct {
		id    string
		errs  []error
		delay time.Duration
		sent  []string
		code  codes.Code
	}{
		"generated ID":     {errs: []error{lost}, sent: []string{"generated", "generated"}},
		"caller's ID":      {id: "mine", errs: []error{lost}, sent: []string{"mine", "mine"}},
		"slow cluster":     {delay: 8 * time.Second, sent: []string{"generated"}},
		"upgrade required": {errs: []error{refusal(codes.FailedPrecondition, "UPGRADE_REQUIRED", 0)}, sent: []string{"generated"}, code: codes.FailedPrecondition},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f, n := &fakeScheduler{errs: tc.errs, delay: tc.delay}, newNode()
				admitv1.RegisterDueWorkServiceServer(n.server, f)
				n.start()
				defer n.stop()
				c := dialled(t, "passthrough:///fake", map[string]*fakeNode{"fake": n})
				defer c.Close()

				req := &admitv1.ScheduleRequest{Pool: "email", RequestId: tc.id}
				if _, err := c.Schedule(t.Context(), req); status.Code(err) != tc.code {
					t.Errorf("got %v, want %v", err, tc.code)
				}
				if !slices.EqualFunc(f.ids, tc.sent, func(got, want string) bool {
					return got == want || want == "generated" && got != "" && got == f.ids[0]
				}) {
					t.Errorf("sent IDs %q, want %q", f.ids, tc.sent)
				}
				if req.RequestId != tc.id {
					t.Errorf("the caller's request now has ID %q", req.RequestId)
				}
			})
		})
	}
}

func (f *fakeScheduler) RunNow(_ context.Context, r *admitv1.RunNowRequest) (*admitv1.RunNowResponse, error) {
	f.ids = append(f.ids, r.GetKey())
	if n := len(f.ids); n <= len(f.errs) {
		return nil, f.errs[n-1]
	}
	return &admitv1.RunNowResponse{}, nil
}

func TestRunNowRetriesOnlyACallWithoutEffect(t *testing.T) {
	for reason, calls := range map[string]int{"NO_QUORUM": 2, "SHUTTING_DOWN": 2, "OUTCOME_UNKNOWN": 1} {
		bubble.Test(t, func(t *testing.T) {
			f, n := &fakeScheduler{errs: []error{refusal(codes.Unavailable, reason, 0)}}, newNode()
			admitv1.RegisterDueWorkServiceServer(n.server, f)
			n.start()
			defer n.stop()
			c := dialled(t, "passthrough:///fake", map[string]*fakeNode{"fake": n})
			defer c.Close()

			if _, err := c.RunNow(t.Context(), "email", "acme", "job"); len(f.ids) != calls || (err == nil) != (calls == 2) {
				t.Errorf("%s: got %v after %d calls, want %d calls", reason, err, len(f.ids), calls)
			}
		})
	}
}

func (f *fakeScheduler) CancelEntries(_ context.Context, r *admitv1.CancelEntriesRequest) (*admitv1.CancelEntriesResponse, error) {
	f.ids = append(f.ids, r.GetPageToken())
	if n := len(f.ids); n <= len(f.errs) && f.errs[n-1] != nil {
		return nil, f.errs[n-1]
	}
	next := map[string]string{"": "second", "second": "third"}
	return &admitv1.CancelEntriesResponse{Cancelled: 250, NextPageToken: next[r.GetPageToken()]}, nil
}

// fakeDead has two pages of dead letters, and ignores the filter.
type fakeDead struct {
	admitv1.UnimplementedDueWorkServiceServer
	level uint32
}

func (f *fakeDead) ListDead(context.Context, *admitv1.ListDeadRequest) (*admitv1.ListDeadResponse, error) {
	return &admitv1.ListDeadResponse{FeatureLevel: f.level}, nil
}

func (f *fakeDead) Redrive(_ context.Context, r *admitv1.RedriveRequest) (*admitv1.RedriveResponse, error) {
	return &admitv1.RedriveResponse{Redriven: 100, NextPageToken: map[string]string{"": "second"}[r.GetPageToken()]}, nil
}

func TestRedriveGroupNeedsNodesThatKnowGroups(t *testing.T) {
	for level, want := range map[uint32]int64{0: 0, 10: 0, 11: 200} {
		bubble.Test(t, func(t *testing.T) {
			n := newNode()
			admitv1.RegisterDueWorkServiceServer(n.server, &fakeDead{level: level})
			n.start()
			defer n.stop()
			c := dialled(t, "passthrough:///fake", map[string]*fakeNode{"fake": n})
			defer c.Close()

			redriven, err := c.RedriveGroup(t.Context(), "email", "acme", "june")
			if redriven != want || (err == nil) != (want > 0) {
				t.Errorf("level %d: got %d, %v; want %d", level, redriven, err, want)
			}
			redriven, err = c.RedriveGroup(t.Context(), "email", "acme", "")
			if redriven != 0 || err == nil {
				t.Errorf("level %d, without a group: got %d, %v", level, redriven, err)
			}
		})
	}
}

func TestCancelJobsRepeatsAPageWhoseOutcomeIsUnknown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, n := &fakeScheduler{errs: []error{nil, refusal(codes.Aborted, "OUTCOME_UNKNOWN", 0)}}, newNode()
		admitv1.RegisterDueWorkServiceServer(n.server, f)
		n.start()
		defer n.stop()
		c := dialled(t, "passthrough:///fake", map[string]*fakeNode{"fake": n})
		defer c.Close()

		cancelled, err := c.CancelJobs(t.Context(), &admitv1.CancelEntriesRequest{Pool: "email", Group: "june"})
		if cancelled != 750 || err != nil || !slices.Equal(f.ids, []string{"", "second", "second", "third"}) {
			t.Errorf("got %d, %v, with the page tokens %q", cancelled, err, f.ids)
		}
	})
}

package client_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/dev/bubble"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// fakeDeletion returns its errors first, and finishes a deletion at the second dry run after its start.
type fakeDeletion struct {
	admitv1.UnimplementedPolicyServiceServer
	errs  []error
	left  int
	calls []string
}

func (f *fakeDeletion) DeleteTenant(_ context.Context, r *admitv1.DeleteTenantRequest) (_ *admitv1.DeleteTenantResponse, err error) {
	if len(f.errs) > 0 {
		err, f.errs = f.errs[0], f.errs[1:]
		return nil, err
	}
	resp, kind := &admitv1.DeleteTenantResponse{}, "count"
	if f.left == 0 {
		resp.Pools = []*admitv1.TenantData{{Pool: "api", Rows: map[string]int64{"jobs": 3}}}
	}
	f.left--
	if !r.GetDryRun() {
		f.left, kind = 2, "delete"
	}
	f.calls = append(f.calls, fmt.Sprintf("%s(%s,%t,%t)", kind, r.GetPool(), r.GetAllPools(), r.GetDeleteUsage()))
	resp.Deleting = f.left > 0
	return resp, nil
}

func TestDeleteTenant(t *testing.T) {
	for name, tc := range map[string]struct {
		err                  error
		pool, calls, message string
		options              client.DeleteOptions
	}{
		"waits, after a lost response": {
			err: refusal(codes.Unavailable, "OUTCOME_UNKNOWN", 0), pool: "api", options: client.DeleteOptions{Wait: true},
			calls: "delete(api,false,false) count(api,false,false) count(api,false,false)",
		},
		"all pools": {pool: client.AllPools, options: client.DeleteOptions{DeleteUsage: true}, calls: "delete(,true,true)"},
		"dry run":   {pool: "api", options: client.DeleteOptions{DryRun: true}, calls: "count(api,false,false)"},
		"sidecar":   {err: status.Error(codes.Unimplemented, ""), pool: "api", message: "sidecar"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				n, fake := newNode(), &fakeDeletion{}
				if tc.err != nil {
					fake.errs = []error{tc.err}
				}
				admitv1.RegisterPolicyServiceServer(n.server, fake)
				n.start()
				defer n.stop()
				c := dialled(t, "node:1", map[string]*fakeNode{"node:1": n})
				defer c.Close()
				held, err := c.DeleteTenant(t.Context(), tc.pool, "acme", tc.options)
				if got := strings.Join(fake.calls, " "); got != tc.calls {
					t.Errorf("called %s, want %s", got, tc.calls)
				}
				if tc.message != "" {
					if !strings.Contains(fmt.Sprint(err), tc.message) {
						t.Errorf("got %v, want an error about a %s", err, tc.message)
					}
				} else if err != nil || len(held) != 1 || held[0].GetRows()["jobs"] != 3 {
					t.Errorf("got %v and %v, want the 3 jobs of the first response", held, err)
				}
			})
		})
	}
}
